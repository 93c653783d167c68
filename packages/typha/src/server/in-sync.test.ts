import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import type { SyncStatus } from "@bulrush/model";
import type { Hello } from "@bulrush/proto";
import { IS_LONG, ManualClock } from "@bulrush/testkit";
import fc from "fast-check";
import { FakeTransport } from "../testing/fake-transport.ts";
import { memoryServer } from "../testing/memory-server.ts";
import { settingUpdate } from "../testing/updates.ts";
import { testHello } from "../testing/websocket-client.ts";

const RUNS = IS_LONG ? 10_000 : 100;
/** Event loop turns after which the in-memory server has nothing left to do. */
const SETTLE_TURNS = 100;

/**
 * One step of a generated test. `publish` increments the key `version` and sets the sync status. `connect` adds a
 * client that is new, returns to this server, has restored state, or comes from another server.
 * `behind` is the number of publishes that the client has missed.
 */
type Step =
  | { readonly publish: SyncStatus }
  | { readonly connect: "new" | "same-epoch" | "restored" | "other-epoch"; readonly behind: number }
  | { readonly turns: number };

const STEP: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ publish: fc.constantFrom("in-sync", "resync") }),
  fc.record({ connect: fc.constantFrom("new", "same-epoch", "restored", "other-epoch"), behind: fc.nat(4) }),
  fc.record({ turns: fc.nat(12) }),
);

async function run(steps: readonly Step[]): Promise<void> {
  const clock = new ManualClock(0);
  const { cache, server } = memoryServer(clock);

  // Each publish increments both `version` and the cache's sequence number, so the two stay equal.
  let version = 0;
  const clients: { transport: FakeTransport; clientVersion: number; required: number }[] = [];
  for (const step of [IN_SYNC, SETTLE, ...steps, SETTLE]) {
    if ("turns" in step) for (let i = 0; i < step.turns; i++) await turn();
    else if ("publish" in step)
      cache.publish({ updates: [settingUpdate(`version=${++version}@r`)], status: step.publish, nowMs: 0 });
    else {
      const clientVersion = step.connect === "new" ? 0 : Math.max(1, version - step.behind);
      const hello: Partial<Hello> = {
        new: {},
        "same-epoch": { position: [{ kind: "Tier", revision: [clientVersion], epoch: cache.epoch }] },
        restored: { position: [] },
        "other-epoch": { position: [{ kind: "Tier", revision: [clientVersion], epoch: "other" }] },
      }[step.connect];
      const name = `client-${clients.length}`;
      const transport = new FakeTransport(name);
      server.accept(transport);
      transport.send({ ...testHello(name), ...hello });
      clients.push({ transport, clientVersion, required: version });
    }
  }
  const received = clients.map((client) => ({ ...client, messages: [...client.transport.messages] }));
  server.close();

  for (const { messages, clientVersion: initial, required } of received) {
    let clientVersion = initial;
    let status: SyncStatus | undefined;
    for (const message of messages) {
      for (const { value } of "kvs" in message ? message.kvs : []) {
        assert.ok(Number(value) >= clientVersion, `Rolled back from version ${clientVersion} to ${Number(value)}`);
        clientVersion = Number(value);
      }
      if (message.type === "status") status = message.status;
      if (status === "in-sync")
        assert.ok(clientVersion >= required, `In sync at version ${clientVersion}; the server had ${required}`);
    }
    assert.deepEqual([clientVersion, status], [version, cache.head.status]);
  }
}

const IN_SYNC: Step = { publish: "in-sync" };
const RESYNC: Step = { publish: "resync" };
const SETTLE: Step = { turns: SETTLE_TURNS };
const NEW: Step = { connect: "new", behind: 0 };

const CASES: Readonly<Record<string, readonly Step[]>> = {
  "a cached snapshot": [NEW, SETTLE, IN_SYNC, SETTLE, NEW],
  "a reconnect": [NEW, SETTLE, IN_SYNC, SETTLE, { connect: "same-epoch", behind: 1 }],
  "a client with restored state": [NEW, SETTLE, IN_SYNC, { connect: "restored", behind: 1 }],
  "replayed status changes": [RESYNC, NEW, SETTLE, IN_SYNC, RESYNC, IN_SYNC, SETTLE, NEW],
  "a burst of changes": [IN_SYNC, IN_SYNC, IN_SYNC, { connect: "same-epoch", behind: 3 }],
  "a move from another server": [NEW, SETTLE, IN_SYNC, { connect: "other-epoch", behind: 0 }],
};

const title = "reports in-sync only once the client has caught up";
for (const [name, steps] of Object.entries(CASES)) test(`${title}: ${name}`, { timeout: 60_000 }, () => run(steps));
test(`${title}: random interleavings`, { timeout: 600_000 }, () =>
  fc.assert(
    fc.asyncProperty(fc.array(STEP, { maxLength: 25, size: "max" }), (steps) => run(steps)),
    { numRuns: RUNS },
  ),
);
