import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { AcceptProbe } from "./accept-probe.ts";

interface Fixture {
  readonly clock: ManualClock;
  readonly probe: AcceptProbe;
  readonly server: Server;
  /** Resolves with the next result that the probe reports. */
  readonly result: () => Promise<string | undefined>;
  /** Resolves when the next probe connection closes. */
  readonly closed: () => Promise<void>;
  /** Addresses to which a probe has connected. */
  readonly dialed: string[];
}

/**
 * Starts a server on 127.0.0.1 and an AcceptProbe that checks the server. If `connectError` is set, connections to any
 * other address fail with that error.
 */
async function createFixture(
  t: TestContext,
  onConnection: (probe: AcceptProbe, socket: Socket) => void,
  connectError?: string,
): Promise<Fixture> {
  const clock = new ManualClock();
  let onResult: (problem: string | undefined) => void = () => {};
  let onClosed: () => void = () => {};
  const dialed: string[] = [];
  const probe = new AcceptProbe({
    clock,
    onResult: (problem) => onResult(problem),
    connect: (host, port) => {
      dialed.push(host);
      const socket =
        connectError === undefined || host === "127.0.0.1" ? connect({ host, port }) : failingSocket(connectError);
      // Register on the next tick so that the probe's own close listener runs first.
      process.nextTick(() => socket.on("close", () => onClosed()));
      return socket;
    },
  });
  const server = createServer((socket) =>
    onConnection(
      probe,
      socket.on("error", () => {}),
    ),
  );
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => {
    probe.stop();
    server.close();
  });
  probe.start(server.address() as AddressInfo);
  return {
    clock,
    probe,
    server,
    dialed,
    result: () => new Promise((resolve) => (onResult = resolve)),
    closed: () => new Promise((resolve) => (onClosed = resolve)),
  };
}

/** Returns a socket whose connection fails with the given error code. */
function failingSocket(code: string): Socket {
  const socket = new Socket();
  process.nextTick(() => socket.destroy(Object.assign(new Error(`connect ${code}`), { code })));
  return socket;
}

test("AcceptProbe recognizes its own connection and reports success", async (t) => {
  const otherSockets: Socket[] = [];
  const { clock, probe, result } = await createFixture(t, (own, socket) => {
    if (!own.isOwn(socket)) otherSockets.push(socket);
  });
  for (let i = 0; i < 3; i++) {
    const next = result();
    await clock.advance(10_000);
    assert.equal(await next, undefined);
  }
  assert.deepEqual(otherSockets, []);
  probe.stop();
  assert.equal(clock.pending, 0);
});

test("AcceptProbe detects dropped connections and recovery", async (t) => {
  let isBroken = true;
  const { clock, closed, result } = await createFixture(t, (own, socket) => {
    if (!isBroken) own.isOwn(socket);
    else socket.destroy();
  });
  const failed = result();
  // A single failure is not reported. Wait for the first probe to close, because that schedules the second.
  const first = closed();
  await clock.advance(10_000);
  await first;
  await clock.advance(10_000);
  assert.match((await failed) ?? "", /self-test connection failed: (closed before being accepted|.*ECONNRESET)/);
  isBroken = false;
  const recovered = result();
  await clock.advance(10_000);
  assert.equal(await recovered, undefined);
});

test("AcceptProbe detects a port that does not accept or refuses connections", async (t) => {
  const { clock, probe, server, closed, result } = await createFixture(t, () => {});
  const timedOut = result();
  // Advance through two probes, each with a 10 s interval and a 5 s timeout.
  await clock.advance(30_000);
  assert.match((await timedOut) ?? "", /not accepted within 5 s/);
  const { address, port, family } = server.address() as AddressInfo;
  server.close();
  probe.start({ address, port, family });
  const refused = result();
  const first = closed();
  await clock.advance(10_000);
  await first;
  await clock.advance(10_000);
  assert.match((await refused) ?? "", /ECONNREFUSED/);
});

for (const code of ["EADDRNOTAVAIL", "ENETUNREACH", "EAFNOSUPPORT"])
  test(`AcceptProbe falls back to IPv4 if connecting to ::1 fails with ${code}`, { timeout: 120_000 }, async (t) => {
    const { clock, probe, server, dialed, result } = await createFixture(t, (own, socket) => own.isOwn(socket), code);
    const { port } = server.address() as AddressInfo;
    probe.start({ address: "::", port, family: "IPv6" });
    for (let i = 0; i < 2; i++) {
      const next = result();
      await clock.advance(10_000);
      assert.equal(await next, undefined);
    }
    assert.deepEqual(dialed, ["::1", "127.0.0.1", "::1", "127.0.0.1"]);
    // If no address is reachable, the probe is inconclusive and reports no problem.
    probe.start({ address: "fd00::7", port, family: "IPv6" });
    for (let i = 0; i < 3; i++) {
      const next = result();
      await clock.advance(10_000);
      assert.equal(await next, undefined);
    }
  });

test("AcceptProbe reports file descriptor exhaustion", { timeout: 120_000 }, async (t) => {
  const { clock, probe, server, dialed, closed, result } = await createFixture(t, () => {}, "EMFILE");
  const { port } = server.address() as AddressInfo;
  probe.start({ address: "::", port, family: "IPv6" });
  const failed = result();
  const first = closed();
  await clock.advance(10_000);
  await first;
  await clock.advance(10_000);
  assert.match((await failed) ?? "", /EMFILE/);
  assert.deepEqual(dialed, ["::1", "::1"]);
});

test("AcceptProbe ignores a connection with its source port but a different address", {
  timeout: 120_000,
}, async (t) => {
  const accepted: Socket[] = [];
  let onAccepted: () => void = () => {};
  const { clock, probe, server, result } = await createFixture(t, (_, socket) => {
    accepted.push(socket);
    onAccepted();
  });
  const next = (): Promise<void> => new Promise((resolve) => (onAccepted = resolve));
  const { port } = server.address() as AddressInfo;
  const outcome = result();
  const probeAccepted = next();
  await clock.advance(10_000);
  await probeAccepted;
  const otherAccepted = next();
  const localPort = accepted[0]?.remotePort ?? 0;
  const otherClient = connect({ host: "127.0.0.1", port, localAddress: "127.0.0.2", localPort });
  t.after(() => otherClient.destroy());
  await otherAccepted;
  const [own, other] = accepted;
  assert.ok(own !== undefined && other !== undefined);
  t.after(() => other.destroy());
  assert.equal(other.remotePort, localPort);
  assert.equal(probe.isOwn(other), false);
  assert.equal(probe.isOwn(own), true);
  assert.equal(await outcome, undefined);
});
