import assert from "node:assert/strict";
import { appendFileSync, copyFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { IS_LONG, ManualClock, tempDirectory } from "@bulrush/testkit";
import { type ListeningServer, serve } from "../testing/listening-server.ts";
import { settingUpdate } from "../testing/updates.ts";
import { certificateFile } from "../testing/certificates.ts";
import { clientTls, dial, type TestClient, testHello } from "../testing/websocket-client.ts";

const STREAMS = IS_LONG ? 100 : 10;
const SWAPS = IS_LONG ? 60 : 6;
const NEW_CLIENTS = 3;

/** Key and certificate pairs to install in rotation, each with the expected error if the pair is invalid. */
const PAIRS: readonly (readonly [key: string, certificate: string, problem: RegExp | undefined])[] = [
  ["client-both.key", "client-both.crt", undefined],
  ["client-cn.key", "client-both.crt", /key in .*server\.key does not match the certificate in .*server\.crt/],
  ["server.key", "server.crt", undefined],
  ["client-expired.key", "client-expired.crt", /expired at/],
];

const yieldToEventLoop = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Returns the fingerprint of the server certificate that the client received. */
function serverFingerprint(client: TestClient): string {
  const socket = (
    client.socket as unknown as { readonly _socket: { getPeerCertificate(): { fingerprint256: string } } }
  )._socket;
  return socket.getPeerCertificate().fingerprint256;
}

/** Publishes updates to long-lived clients and waits until every client has received them. */
class LoadGenerator {
  readonly streams: TestClient[] = [];
  readonly #fixture: ListeningServer;
  #sequence = 0;

  constructor(fixture: ListeningServer) {
    this.#fixture = fixture;
  }

  get sequence(): number {
    return this.#sequence;
  }

  async join(count: number): Promise<void> {
    const joined = Array.from({ length: count }, (_, i) =>
      dial(this.#fixture.port, clientTls("client-cn"), testHello(`stream-${i}`)),
    );
    await Promise.all(joined.map((client) => client.next("status")));
    this.streams.push(...joined);
  }

  /** Publishes ten updates and waits until all clients have received them. */
  async step(): Promise<void> {
    for (let i = 0; i < 10; i++) {
      this.#sequence++;
      const updates = [settingUpdate(`x=${this.#sequence}@${this.#sequence}`)];
      this.#fixture.cache.publish({ updates, nowMs: 1 });
      await yieldToEventLoop();
    }
    while (!this.streams.every((client) => this.#isCaughtUp(client))) await yieldToEventLoop();
  }

  #isCaughtUp({ messages, socket }: TestClient): boolean {
    assert.equal(socket.readyState, socket.OPEN, "a stream ended");
    const last = messages.at(-1);
    return last?.type === "delta" && last.sequence === this.#sequence;
  }
}

test("certificate rotation under load keeps streams open, serves new certificates and refuses invalid ones", async () => {
  const directory = tempDirectory();
  const file = (name: string): string => join(directory, name);
  for (const name of ["server.key", "server.crt", "ca.crt"]) copyFileSync(certificateFile(name), file(name));
  const clock = new ManualClock(Date.now());
  // Disable timeouts: the manual clock jumps during handshakes, and the test clients do not reply to pings.
  const noTimeouts = { pingIntervalMs: 1e9, pongTimeoutMs: 1e9, handshakeTimeoutMs: 1e9, writeTimeoutMs: 1e9 };
  const fixture = await serve({ commonName: "typha-client" }, noTimeouts, clock, file);
  const { port, listener, metrics } = fixture;
  const load = new LoadGenerator(fixture);
  await load.join(STREAMS);
  const connectNewClient = async (): Promise<string> => {
    const client = dial(port, clientTls("client-cn"), testHello("newcomer"));
    await client.next("status");
    const fingerprint = serverFingerprint(client);
    client.socket.terminate();
    return fingerprint;
  };
  const fingerprints = new Map<string, string>([["server.crt", await connectNewClient()]]);
  let current = "server.crt";
  for (let swap = 0; swap < SWAPS; swap++) {
    const [key, certificate, problem] = PAIRS[swap % PAIRS.length] ?? assert.fail();
    const concurrentClients = Array.from({ length: NEW_CLIENTS }, connectNewClient);
    copyFileSync(certificateFile(key), file("server.key"));
    copyFileSync(certificateFile(certificate), file("server.crt"));
    const isDone = async (): Promise<boolean> => {
      if (problem !== undefined) return problem.test(listener.certificateProblem() ?? "");
      return listener.certificateProblem() === undefined && (await connectNewClient()) !== fingerprints.get(current);
    };
    do {
      await load.step();
      await clock.advance(10_000);
      await load.step();
    } while (!(await isDone()));
    const fingerprint = await connectNewClient();
    if (problem === undefined) {
      assert.equal(
        fingerprint,
        fingerprints.get(certificate) ?? fingerprint,
        `swap ${swap}: the new certificate is served`,
      );
      fingerprints.set(certificate, fingerprint);
      current = certificate;
    } else
      assert.equal(fingerprint, fingerprints.get(current), `swap ${swap}: the previous certificate is still served`);
    // Clients that connected during the rotation received either the old or the new certificate.
    for (const seen of await Promise.all(concurrentClients))
      assert.ok([...fingerprints.values()].includes(seen), `swap ${swap}`);
  }
  await load.step();
  for (const { messages } of load.streams) {
    assert.deepEqual(
      messages.filter(({ type }) => type !== "delta").map(({ type }) => type),
      ["welcome", "snapshot-end", "status"],
      "only deltas followed the initial sync",
    );
    let lastSequence = 0;
    for (const message of messages) {
      if (message.type !== "delta") continue;
      assert.equal(message.fromSequence, lastSequence, "sequence numbers have no gaps");
      lastSequence = message.sequence;
    }
    assert.equal(lastSequence, load.sequence);
  }
  const text = await metrics.text();
  const good = Array.from({ length: SWAPS }, (_, i) => PAIRS[i % PAIRS.length]?.[2] === undefined).filter(
    Boolean,
  ).length;
  assert.match(text, new RegExp(`bulrush_typha_certificate_reloads\\{result="reloaded"\\} ${good}\\n`));
  assert.match(text, new RegExp(`bulrush_typha_certificate_reloads\\{result="refused"\\} ${SWAPS - good}\\n`));
});

test("a certificate with a corrupt chain is reported, and not counted as in use", { timeout: 60_000 }, async (t) => {
  const directory = tempDirectory();
  const file = (name: string): string => join(directory, name);
  for (const name of ["server.key", "server.crt", "ca.crt"]) copyFileSync(certificateFile(name), file(name));
  const clock = new ManualClock(Date.now());
  const { listener } = await serve({ commonName: "typha-client" }, {}, clock, file);
  const material = listener.tlsMaterial();
  appendFileSync(file("server.crt"), "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
  while (listener.certificateProblem() === undefined && !t.signal.aborted) {
    await clock.advance(10_000);
    await yieldToEventLoop();
    assert.ok(listener.tlsMaterial() === material, "the previous certificate is still in use");
  }
});
