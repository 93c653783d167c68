import assert from "node:assert/strict";
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inspect } from "node:util";
import type { Update } from "@bulrush/model";
import type { KindPosition } from "@bulrush/proto";
import { ManualClock, recordingLogger, type RecordingLogger, tempDirectory } from "@bulrush/testkit";
import fc from "fast-check";
import { SnapshotBuffer } from "../graph/snapshot-buffer.ts";
import { setting } from "../testing/agent-rig.ts";
import { encodeRecord } from "./record.ts";
import { endRecord, readState, snapshotRecord } from "./state-files.ts";
import { StateStore } from "./state-store.ts";

const root = tempDirectory();

interface Rig {
  readonly store: StateStore;
  readonly logger: RecordingLogger;
  readonly clock: ManualClock;
}

function rig(directory: string, overrides: { hostname?: string; minJournalBytes?: number } = {}): Rig {
  const logger = recordingLogger();
  const clock = new ManualClock(1000);
  return { store: new StateStore({ directory, hostname: "h", clock, logger, ...overrides }), logger, clock };
}

const newDirectory = (): string => join(mkdtempSync(join(root, "d")), "state");

async function save(store: StateStore, updates: readonly Update[]): Promise<void> {
  const base = store.begin();
  await base.write(updates);
  await base.done();
}

/** Reads the saved state from disk as setting values by name. Returns undefined if the state is unusable. */
async function readSaved(directory: string, hostname = "h"): Promise<Record<string, unknown> | undefined> {
  const buffer = new SnapshotBuffer();
  return readState(directory, hostname, (updates) => buffer.add(updates)).then(
    () => contentsOf(buffer),
    () => undefined,
  );
}

function contentsOf(buffer: SnapshotBuffer): Record<string, unknown> {
  return Object.fromEntries([...buffer.values()].map(({ path, value }) => [path.split("/").at(-1), value]));
}

test("persists the base snapshot, appended updates and the time of the last update", async () => {
  const directory = newDirectory();
  const { store, clock } = rig(directory);
  await save(store, [setting("A", "1"), setting("B", "1")]);
  await clock.advance(500);
  store.append([setting("A", "2"), setting("B", undefined), setting("C", "1")]);
  await store.close();
  assert.deepEqual(await readSaved(directory), { A: "2", C: "1" });
  assert.equal((await readState(directory, "h", () => {})).atMs, 1500);
  assert.equal(statSync(directory).mode & 0o777, 0o700);
  for (const name of readdirSync(directory)) assert.equal(statSync(join(directory, name)).mode & 0o777, 0o600);
});

test("skips saved keys of a kind that this version does not have", async () => {
  const directory = newDirectory();
  const { store } = rig(directory);
  const path = "/calico/resources/v3/projectcalico.org/livemigrations/shop/vm";
  const retired = { ...setting("vm", "1"), path, value: { kind: "LiveMigration", metadata: { name: "vm" } } } as Update;
  await save(store, [retired, setting("A", "1")]);
  store.append([retired, setting("B", "1")]);
  await store.close();
  assert.deepEqual(await readSaved(directory), { A: "1", B: "1" });
});

test("appends to the restored state after a restart", async () => {
  const directory = newDirectory();
  const first = rig(directory).store;
  await save(first, [setting("A", "1")]);
  first.append([setting("B", "1")]);
  await first.close();
  const second = rig(directory).store;
  await second.restore(() => {});
  second.append([setting("A", undefined), setting("C", "1")]);
  await second.close();
  assert.deepEqual(await readSaved(directory), { B: "1", C: "1" });
});

test("orders updates appended during a snapshot commit after the snapshot", async () => {
  const directory = newDirectory();
  const { store } = rig(directory);
  await save(store, [setting("A", "old")]);
  store.append([setting("gone", "1")]);
  const base = store.begin();
  await base.write([setting("A", "new"), setting("B", "1")]);
  void base.done();
  store.append([setting("A", "newest")]);
  await store.close();
  assert.deepEqual(await readSaved(directory), { A: "newest", B: "1" });
});

test("keeps the previous state when a snapshot is never committed", async () => {
  const directory = newDirectory();
  const { store } = rig(directory);
  await save(store, [setting("A", "1")]);
  store.append([setting("B", "1")]);
  await store.flush();
  await store.begin().write(advance(store, 2));
  await store.close();
  assert.deepEqual(await readSaved(directory), { A: "1", B: "1" });
});

const QUIET_KIND: KindPosition = { kind: "Node", revision: [3], digest: { count: 1, modified: [2] }, epoch: "e" };
const positionAt = (revision: number): KindPosition[] => [QUIET_KIND, { kind: "Tier", revision: [revision] }];

/** Advances the store's stream to a revision, and returns the update of that revision. */
function advance(store: StateStore, revision: number): Update[] {
  const position = positionAt(revision);
  store.position = () => position;
  return [setting("n", String(revision))];
}

/** Each case advances a store whose base is at revision 1 to revision 50. */
const POSITION_CASES: Readonly<Record<string, (store: StateStore) => unknown>> = {
  appends(store) {
    store.append(advance(store, 2));
    store.append(advance(store, 50));
  },
  async compaction(store) {
    for (let revision = 2; revision <= 50; revision++) {
      store.append(advance(store, revision));
      await store.flush();
    }
  },
  async "a new base"(store) {
    store.append(advance(store, 2));
    await save(store, advance(store, 50));
  },
  async "an acknowledgment while a new base is written"(store) {
    const base = store.begin();
    await base.write(advance(store, 50));
    store.append([]);
    await base.done();
  },
  "an advance without updates": (store) => advance(store, 50),
};
for (const [title, run] of Object.entries(POSITION_CASES))
  test(`restores the stream's position after ${title}`, async () => {
    const directory = newDirectory();
    const { store } = rig(directory, { minJournalBytes: 1000 });
    await save(store, advance(store, 1));
    await run(store);
    await store.close();
    const next = rig(directory).store;
    const restored = await next.restore(() => {});
    await next.close();
    assert.deepEqual(restored?.position, positionAt(50));
  });

test("writes a position without updates at once, so that it survives a crash", async () => {
  const directory = newDirectory();
  const { store } = rig(directory);
  await save(store, advance(store, 1));
  store.append(advance(store, 2));
  advance(store, 3);
  store.append([]);
  await store.flush();
  const next = rig(directory).store;
  assert.deepEqual((await next.restore(() => {}))?.position, positionAt(3));
  await Promise.all([store.close(), next.close()]);
});

test("restores a prefix of a journal truncated at any offset with a position that covers it, and resumes from it", async () => {
  const directory = newDirectory();
  const { store } = rig(directory);
  await save(store, advance(store, 0));
  for (let i = 1; i <= 5; i++) {
    store.append(advance(store, i));
    await store.flush();
  }
  await store.close();
  const journal = join(directory, readdirSync(directory).find((name) => name.startsWith("journal.")) ?? "");
  let newest = 5;
  for (let size = statSync(journal).size; size > 0; size -= 7) {
    truncateSync(journal, size);
    const n = Number((await readSaved(directory))?.["n"]);
    assert.ok(n <= newest && n >= newest - 1, `${n} after ${newest}`);
    const { position } = await readState(directory, "h", () => {});
    const revision = position.find(({ kind }) => kind === "Tier")?.revision[0];
    assert.ok(revision === n || revision === n + 1, `position ${revision} with update ${n}`);
    newest = n;
  }
  assert.equal(newest, 0);
  const next = rig(directory).store;
  await next.restore(() => {});
  next.append([setting("m", "1")]);
  await next.close();
  assert.deepEqual(await readSaved(directory), { n: "0", m: "1" });
});

test("restores a journal up to the first corrupt record", async () => {
  const directory = newDirectory();
  const { store } = rig(directory);
  await save(store, [setting("n", "0")]);
  store.append([setting("n", "1")]);
  await store.close();
  const journal = join(directory, readdirSync(directory).find((name) => name.startsWith("journal.")) ?? "");
  const bytes = readFileSync(journal);
  bytes.writeUInt8(bytes.readUInt8(bytes.length - 3) ^ 1, bytes.length - 3);
  writeFileSync(journal, bytes);
  assert.deepEqual(await readSaved(directory), { n: "0" });
});

const UNUSABLE: readonly (readonly [title: string, spoil: (directory: string) => void, reason: RegExp])[] = [
  ["a truncated base snapshot", (d) => truncateSync(join(d, "base"), statSync(join(d, "base")).size - 1), /damaged/],
  ["a base snapshot without an end record", (d) => truncateSync(join(d, "base"), 150), /damaged/],
  ["an empty base snapshot", (d) => truncateSync(join(d, "base"), 0), /damaged/],
  [
    "a base file in an unknown format",
    (d) => writeFileSync(join(d, "base"), "hello, this is not a valid state file"),
    /damaged/,
  ],
];
for (const [title, corrupt, reason] of UNUSABLE) {
  test(`ignores ${title} and logs the reason`, async () => {
    const directory = newDirectory();
    const { store } = rig(directory);
    await save(store, [setting("A", "1"), setting("B", "2")]);
    await store.close();
    corrupt(directory);
    const next = rig(directory);
    assert.equal(await next.store.restore(() => {}), undefined);
    assert.match(inspect(next.logger.records[0]?.fields["error"]), reason);
  });
}

test("rejects another host's state and accepts a missing state silently", async () => {
  const directory = newDirectory();
  const { store, logger } = rig(directory);
  assert.equal(await store.restore(() => {}), undefined);
  assert.deepEqual(logger.records, []);
  await save(store, [setting("A", "1")]);
  await store.close();
  assert.equal(await readSaved(directory, "other"), undefined);
});

test("compacts a long journal into the base snapshot", async () => {
  const directory = newDirectory();
  const { store } = rig(directory, { minJournalBytes: 2000 });
  await save(store, [setting("A", "1"), setting("B", "1"), setting("C", "1")]);
  store.append([setting("B", undefined)]);
  for (let i = 0; i < 200; i++) {
    store.append([setting("A", String(i)), setting(`n${i % 3}`, String(i))]);
    await store.flush();
  }
  const bytes = readdirSync(directory).reduce((sum, name) => sum + statSync(join(directory, name)).size, 0);
  assert.ok(bytes < 5000, `${bytes} bytes`);
  assert.equal(store.report().bytes, bytes);
  await store.close();
  assert.deepEqual(await readSaved(directory), { A: "199", C: "1", n0: "198", n1: "199", n2: "197" });
});

test("stops saving, removes the state and reports the cause when an update cannot be encoded", async () => {
  const directory = newDirectory();
  const { store, logger } = rig(directory);
  await save(store, [setting("A", "1")]);
  assert.deepEqual(store.report().saving, true);
  // This path exceeds the sync protocol's length limit, so encoding fails.
  store.append([{ ...setting("A", "2"), path: `/${"x".repeat(3000)}` }]);
  await store.flush();
  assert.deepEqual([store.report().saving, store.report().bytes], [false, 0]);
  assert.match(store.report().detail, /path/);
  assert.equal(logger.records.at(-1)?.level, "error");
  assert.equal(await readSaved(directory), undefined);
  store.append([setting("A", "3")]);
  await store.close();
});

test("reports a failure to create the directory without throwing", async () => {
  const directory = join(newDirectory(), "..", "file");
  appendFileSync(directory, "");
  const { store } = rig(join(directory, "state"));
  await save(store, [setting("A", "1")]);
  assert.match(store.report().detail, /ENOTDIR/);
  await store.close();
});

test("restores the newest value of each key after any sequence of appends, snapshots and restarts", async () => {
  const name = fc.constantFrom("A", "B", "C", "D");
  const step = fc.oneof(
    fc.record({ op: fc.constant("append" as const), name, value: fc.option(fc.string({ maxLength: 40 })) }),
    fc.record({ op: fc.constantFrom("flush" as const, "restart" as const, "begin" as const) }),
  );
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 30 }), async (steps) => {
      const directory = newDirectory();
      const model = new SnapshotBuffer();
      let { store } = rig(directory, { minJournalBytes: 300 });
      await save(store, []);
      for (const action of steps) {
        if (action.op === "append") {
          const updates = [setting(action.name, action.value ?? undefined)];
          model.add(updates);
          store.append(updates);
        } else if (action.op === "flush") await store.flush();
        else if (action.op === "begin") await save(store, [...model.values()]);
        else {
          await store.close();
          ({ store } = rig(directory, { minJournalBytes: 300 }));
          await store.restore(() => {});
        }
      }
      await store.close();
      assert.deepEqual(await readSaved(directory), contentsOf(model));
    }),
    { numRuns: 30 },
  );
});

for (const version of [2, 4, "3", undefined])
  test(`ignores a saved state of format ${inspect(version)}, logs the reason, and replaces it`, async () => {
    const directory = newDirectory();
    const header = { magic: "bulrush agent state", version, hostname: "h", generation: 1, sequence: 0, atMs: 7 };
    const records = [
      encodeRecord(Buffer.from(JSON.stringify(header))),
      snapshotRecord([setting("A", "1")]),
      endRecord(1),
    ];
    mkdirSync(directory);
    writeFileSync(join(directory, "base"), Buffer.concat(records));
    const { store, logger } = rig(directory);
    assert.equal(await store.restore(() => assert.fail("restored an update")), undefined);
    assert.match(inspect(logger.records[0]?.fields["error"]), /another version, in a format other than 3/);
    await save(store, [setting("B", "1")]);
    await store.close();
    assert.deepEqual(await readSaved(directory), { B: "1" });
  });
