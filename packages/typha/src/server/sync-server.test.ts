import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { encodeMessage, frameMessage, type Hello, type KindPosition, PROTOCOL_VERSION } from "@bulrush/proto";
import type { SyncStatus } from "@bulrush/model";
import { createMetrics } from "@bulrush/runtime";
import { ManualClock, recordingLogger } from "@bulrush/testkit";
import { SnapshotCache } from "../cache/snapshot-cache.ts";
import { FakeKind, fakeSource } from "../testing/fake-source.ts";
import { FakeTransport } from "../testing/fake-transport.ts";
import { runTranscript } from "../testing/transcript.ts";
import { settingUpdate } from "../testing/updates.ts";
import { createServerMetrics } from "./server-metrics.ts";
import { DEFAULT_SERVER_SETTINGS, type SyncServerSettings } from "./settings.ts";
import { clientsView } from "../admin/views.ts";
import { SyncServer } from "./sync-server.ts";

const DIRECTORY = new URL("testdata/", import.meta.url);

for (const name of readdirSync(DIRECTORY).filter((file) => file.startsWith("session-")))
  test(`SyncServer behaves as in ${name}`, async () => {
    const fixture = new Fixture();
    await runTranscript(new URL(name, DIRECTORY), (command, args) => fixture.run(command, args));
    fixture.server.close();
  });

/** A sync server with fake clients, driven by the commands in testdata/session-*.txt. */
class Fixture {
  readonly clock: ManualClock = new ManualClock(1_000_000);
  readonly logger = recordingLogger();
  readonly metrics = createMetrics();
  readonly cache: SnapshotCache;
  server: SyncServer;
  readonly clients = new Map<string, FakeTransport>();
  upstreamAgeMs = 250;
  peers: readonly string[] = [];
  /** Part of the stream from the first `revision` command on. */
  kind: FakeKind | undefined = undefined;
  #readRecords = 0;

  constructor() {
    this.cache = new SnapshotCache({
      syncer: "felix",
      epoch: "first",
      nowMs: this.clock.nowMs(),
      encodeFrame: frameMessage,
      yieldToEventLoop: settle,
    });
    this.server = this.#serve({});
  }

  #serve(overrides: Partial<SyncServerSettings>): SyncServer {
    const settings = { ...DEFAULT_SERVER_SETTINGS, serverName: "typha-1", ...overrides };
    const { cache, clock, logger } = this;
    const random = (): number => 0.5;
    const source = fakeSource(() => (this.kind === undefined ? [] : [this.kind]));
    const streams = [{ cache, upstreamAgeMs: () => this.upstreamAgeMs, source }];
    const metrics = createServerMetrics(createMetrics());
    return new SyncServer({
      settings,
      streams,
      clock,
      random,
      defer: setImmediate,
      logger,
      metrics,
      suggestPeers: () => this.peers,
    });
  }

  async run(command: string, args: readonly string[]): Promise<string> {
    const [name = ""] = args;
    const client = this.clients.get(name);
    switch (command) {
      case "server":
        this.server.close();
        this.server = this.#serve(parseSettings(args));
        await flushEventLoop();
        return "ok";
      case "publish": {
        const status = args.find((arg) => arg.startsWith("status="))?.slice("status=".length);
        const updates = args.filter((arg) => !arg.startsWith("status=")).map(settingUpdate);
        this.cache.publish({ updates, status: status as SyncStatus | undefined, nowMs: this.clock.nowMs() });
        break;
      }
      case "connect": {
        const transport = new FakeTransport(`10.0.0.${this.clients.size + 1}:4000`);
        this.clients.set(name, transport);
        this.server.accept(transport);
        break;
      }
      case "refuse": {
        const transport = new FakeTransport(`10.0.0.${this.clients.size + 1}:4000`);
        this.clients.set(name, transport);
        this.server.refuse(transport, "identity", 'Certificate has common name "x", expected "typha-client"');
        break;
      }
      case "hello":
        client?.send(helloOf(name, args.slice(1)));
        break;
      case "ack":
        client?.send({ type: "ack", sequence: Number(args[1]) });
        break;
      case "pong":
        client?.send({ type: "pong", pingSentAtMs: 0 });
        break;
      case "send":
        client?.sendBytes(...(RAW[args[1] ?? ""] ?? assert.fail(`Unknown bytes ${String(args[1])}`)));
        break;
      case "violation":
        client?.injectViolation(args[1] as "message-too-big");
        break;
      case "pings":
        for (let i = 0; i < Number(args[1]); i++) client?.control();
        break;
      case "upstream-age":
        this.upstreamAgeMs = Number(name) * 1000;
        return "ok";
      case "revision":
        this.kind ??= new FakeKind();
        this.kind.progress.position = { kind: this.kind.kind, revision: [BigInt(name ?? 0)] };
        this.kind.isRestored = args[1] === "restored";
        return "ok";
      case "older-event":
        for (const onOlder of this.kind?.guards ?? []) onOlder();
        break;
      case "peers":
        this.peers = args;
        return "ok";
      case "block":
        if (client !== undefined) client.reading = false;
        break;
      case "read":
        client?.read();
        break;
      case "hang-up":
        client?.hangUp();
        break;
      case "wait":
        await this.clock.advance(Number(name) * 1000);
        break;
      case "drain":
        void this.server.drain().then(() => this.logger.info("Drained"));
        break;
      case "progress":
        return this.#formatProgress();
      default:
        assert.fail(`Unknown command ${command}`);
    }
    await flushEventLoop();
    return this.#report();
  }

  /** Returns the messages that clients received and the warnings logged since the previous call. */
  #report(): string {
    const lines: string[] = [];
    for (const [name, client] of this.clients)
      for (const line of client.takeReceived()) lines.push(`${name} < ${line}`);
    const records = this.logger.records
      .slice(this.#readRecords)
      .filter(({ level, message }) => level === "warn" || message === "Drained");
    this.#readRecords = this.logger.records.length;
    for (const { level, message, fields } of records) {
      const { peer, hostname, code, reason, otherPeers } = fields;
      const entries = Object.entries({ peer, hostname, code, reason, otherPeers }).filter(
        ([, value]) => value !== undefined,
      );
      lines.push(`${level}: ${message}${entries.map(([key, value]) => ` ${key}=${JSON.stringify(value)}`).join("")}`);
    }
    return lines.join("\n") || "no output";
  }

  #formatProgress(): string {
    const clients = clientsView(this.server, [{ type: "felix", cache: this.cache }], this.clock.nowMs()).clients;
    const lines = clients.map(({ hostname, sentSequence, appliedSequence, lagMs, duplicate }) => {
      const progress = `sent ${sentSequence} applied ${appliedSequence ?? "none"} lag ${lagMs} ms`;
      return `${hostname} ${progress}${duplicate ? ", duplicate" : ""}`;
    });
    return lines.join("\n") || "no clients";
  }
}

function parseSettings(args: readonly string[]): Partial<SyncServerSettings> {
  return Object.fromEntries(args.map((arg) => [arg.split("=")[0], Number(arg.split("=")[1])]));
}

function helloOf(name: string, args: readonly string[]): Hello {
  const entries = new Map(args.map((arg): [string, string] => [arg.split("=")[0] ?? "", arg.split("=")[1] ?? ""]));
  const position: KindPosition = {
    kind: "Tier",
    revision: [Number(entries.get("revision"))],
    ...(entries.has("same-items") && { digest: { count: 1, modified: [1] } }),
    epoch: entries.get("epoch") ?? "other",
  };
  return {
    type: "hello",
    version: Number(entries.get("version") ?? PROTOCOL_VERSION),
    hostname: entries.get("hostname") ?? name,
    syncer: (entries.get("syncer") ?? "felix") as Hello["syncer"],
    info: "test",
    clientId: entries.get("id") ?? name,
    ...(entries.has("scoped") && { scope: { allPeers: false, namespaces: [] } }),
    ...(entries.has("revision") && { position: [position] }),
  };
}

const HELLO = encodeMessage(helloOf("x", []));
const RAW: Readonly<Record<string, [bytes: Uint8Array, binary?: boolean]>> = {
  nothing: [Buffer.alloc(0)],
  truncated: [HELLO.subarray(0, HELLO.length - 3)],
  // The hello [1, 2, "x", "felix", "", "c", ["e", 1]], whose last field has another type in the current version.
  "other-version": [Buffer.from("00970102a178a566656c6978a0a16392a16501", "hex")],
  garbage: [Buffer.from("ffffffffff", "hex")],
  text: [Buffer.from("hello"), false],
  "server-message": [encodeMessage({ type: "status", sequence: 1, status: "in-sync" })],
};

/** Runs the event loop until all work that does not depend on the clock has finished. */
async function flushEventLoop(): Promise<void> {
  for (let i = 0; i < 60; i++) await settle();
}

function settle(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
