import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { appendFileSync, mkdtempSync, readdirSync, statSync, truncateSync, unlinkSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import type { Update } from "@bulrush/model";
import { ManualClock, recordingLogger, type RecordingLogger, tempDirectory } from "@bulrush/testkit";
import { SnapshotBuffer } from "../graph/snapshot-buffer.ts";
import { setting } from "../testing/agent-rig.ts";
import { deltaRecords, readState } from "./state-files.ts";
import { StateStore } from "./state-store.ts";

const root = tempDirectory();

const newDirectory = (): string => join(mkdtempSync(join(root, "d")), "state");

function rig(
  directory: string,
  minJournalBytes?: number,
): { readonly store: StateStore; readonly logger: RecordingLogger } {
  const logger = recordingLogger();
  const overrides = minJournalBytes === undefined ? {} : { minJournalBytes };
  return {
    store: new StateStore({ directory, hostname: "h", clock: new ManualClock(1000), logger, ...overrides }),
    logger,
  };
}

async function createSavedStore(
  directory: string,
  updates: readonly Update[],
  minJournalBytes?: number,
): Promise<StateStore> {
  const { store } = rig(directory, minJournalBytes);
  const base = store.begin();
  await base.write(updates);
  await base.done();
  return store;
}

async function restoreStore(directory: string, minJournalBytes?: number): Promise<StateStore> {
  const { store } = rig(directory, minJournalBytes);
  assert.notEqual(await store.restore(() => {}), undefined);
  return store;
}

function contentsOf(buffer: SnapshotBuffer): Record<string, unknown> {
  return Object.fromEntries([...buffer.values()].map(({ path, value }) => [path.split("/").at(-1), value]));
}

async function readSaved(directory: string): Promise<Record<string, unknown> | undefined> {
  const buffer = new SnapshotBuffer();
  return readState(directory, "h", (updates) => buffer.add(updates)).then(
    () => contentsOf(buffer),
    () => undefined,
  );
}

function journals(directory: string): readonly string[] {
  return readdirSync(directory)
    .filter((name) => name.startsWith("journal."))
    .map((name) => join(directory, name));
}

async function fileHandlePrototype(): Promise<FileHandle> {
  const probe = await open("/dev/null");
  await probe.close();
  return Object.getPrototypeOf(probe) as FileHandle;
}

test("splits a batch that exceeds the frame limit without leaving a gap in the journal", async () => {
  const directory = newDirectory();
  const store = await createSavedStore(directory, [setting("A", "old")]);
  // 18 MB of random hex, which compresses by half at most. The frame limit is 16 MiB.
  const big = [0, 1, 2].map((i) => setting(`big${i}`, randomBytes(3_000_000).toString("hex")));
  store.append(big);
  store.append([setting("A", "new")]);
  const buffer = new SnapshotBuffer();
  assert.equal(await store.reread((updates) => buffer.add(updates)), true);
  await store.close();
  const expected = { A: "new", ...Object.fromEntries(big.map(({ value }, i) => [`big${i}`, value])) };
  // Avoid deepEqual, which would print 18 MB on failure.
  for (const [stage, contents] of [
    ["now", contentsOf(buffer)],
    ["later", (await readSaved(directory)) ?? {}],
  ] as const)
    for (const [name, value] of Object.entries(expected)) assert.ok(contents[name] === value, `${name} ${stage}`);
});

test("reread() fails and removes the state when the journal is truncated", async () => {
  const directory = newDirectory();
  const store = await createSavedStore(directory, [setting("A", "old")]);
  store.append([setting("A", "new")]);
  await store.flush();
  assert.equal(await store.reread(() => {}), true);
  for (const journal of journals(directory)) truncateSync(journal, 20);
  assert.equal(await store.reread(() => {}), false);
  assert.equal(store.report().saving, false);
  assert.match(store.report().detail, /Only 0 of 1 changes can be read/);
  assert.equal(await readSaved(directory), undefined);
  await store.close();
});

test("compaction fails and removes the state when the journal is truncated", async () => {
  const directory = newDirectory();
  const store = await createSavedStore(directory, [setting("A", "old")], 1000);
  store.append([setting("A", "new")]);
  await store.flush();
  for (const journal of journals(directory)) truncateSync(journal, 20);
  store.append([setting("long", "x".repeat(400) + randomBytes(1000).toString("hex"))]);
  await store.flush();
  assert.equal(store.report().saving, false);
  assert.equal(await readSaved(directory), undefined);
  await store.close();
});

test("compaction fails when the base snapshot is corrupt", async () => {
  const directory = newDirectory();
  const store = await createSavedStore(directory, [setting("A", "old")], 1000);
  truncateSync(join(directory, "base"), 150);
  store.append([setting("long", randomBytes(1000).toString("hex"))]);
  await store.flush();
  assert.match(store.report().detail, /damaged/);
  assert.equal(await readSaved(directory), undefined);
  await store.close();
});

test("restores a journal up to a gap with a warning, and a truncated journal without a warning", async () => {
  const directory = newDirectory();
  const store = await createSavedStore(directory, [setting("A", "old")]);
  store.append([setting("A", "1")]);
  await store.close();
  const [journal = ""] = journals(directory);
  appendFileSync(journal, Buffer.concat(deltaRecords(2, [setting("A", "2")], 1000)).subarray(0, 20));
  const cutOff = rig(directory);
  assert.notEqual(await cutOff.store.restore(() => {}), undefined);
  await cutOff.store.close();
  assert.deepEqual(cutOff.logger.records, []);

  const other = newDirectory();
  await (await createSavedStore(other, [setting("A", "1")])).close();
  const [name = ""] = journals(other);
  appendFileSync(name, Buffer.concat(deltaRecords(2, [setting("A", "3")], 1000)));
  const gap = rig(other);
  assert.notEqual(await gap.store.restore(() => {}), undefined);
  await gap.store.close();
  assert.deepEqual(
    gap.logger.records.map(({ level, fields }) => [level, fields["journals"]]),
    [["warn", ["journal.1"]]],
  );
  assert.deepEqual(await readSaved(other), { A: "1" });
});

test("handles short writes to the base snapshot, to the journal and during compaction", async (t) => {
  const prototype = await fileHandlePrototype();
  // oxlint-disable-next-line typescript/unbound-method -- called with the handle it belongs to
  const originalWrite = prototype.write as (
    this: FileHandle,
    bytes: Uint8Array,
    offset: number,
    length: number,
  ) => Promise<{ readonly bytesWritten: number }>;
  const { mock } = t.mock.method(prototype, "write", function short(
    this: FileHandle,
    bytes: Uint8Array,
    offset = 0,
    length = bytes.length - offset,
  ) {
    return originalWrite.call(this, bytes, offset, Math.min(length, 7));
  } as typeof prototype.write);
  const directory = newDirectory();
  const store = await createSavedStore(directory, [setting("A", "1"), setting("B", "1")], 500);
  for (let i = 2; i < 20; i++) {
    store.append([setting("A", String(i))]);
    await store.flush();
  }
  assert.equal(store.report().saving, true);
  await store.close();
  assert.ok(mock.callCount() > 20);
  assert.deepEqual(await readSaved(directory), { A: "19", B: "1" });
});

test("stops saving when a write makes no progress", async (t) => {
  const directory = newDirectory();
  const store = await createSavedStore(directory, [setting("A", "1")]);
  const prototype = await fileHandlePrototype();
  t.mock.method(prototype, "write", (async (bytes: Uint8Array) => ({
    bytesWritten: 0,
    buffer: bytes,
  })) as typeof prototype.write);
  store.append([setting("A", "2")]);
  await store.flush();
  assert.equal(store.report().saving, false);
  assert.equal(await readSaved(directory), undefined);
  await store.close();
});

for (const minJournalBytes of [undefined, 1]) {
  const titleSuffix = minJournalBytes === undefined ? "" : ", with compaction";
  test(`resumes saving after a crash between committing a base snapshot and creating its journal${titleSuffix}`, async () => {
    const directory = newDirectory();
    await (await createSavedStore(directory, [setting("A", "old"), setting("B", "1")])).close();
    for (const journal of journals(directory)) unlinkSync(journal);
    const second = await restoreStore(directory, minJournalBytes);
    second.append([setting("A", "new")]);
    await second.flush();
    assert.equal(second.report().saving, true);
    await second.close();
    assert.deepEqual(await readSaved(directory), { A: "new", B: "1" });
    const third = await restoreStore(directory);
    third.append([setting("C", "1")]);
    await third.close();
    assert.deepEqual(await readSaved(directory), { A: "new", B: "1", C: "1" });
  });
}

test("stops saving when 64 MiB are queued for a hung disk, and removes the state when the disk recovers", async (t) => {
  const directory = newDirectory();
  const store = await createSavedStore(directory, [setting("A", "old")]);
  const prototype = await fileHandlePrototype();
  const diskRecovered = Promise.withResolvers<void>();
  const called = Promise.withResolvers<void>();
  t.mock.method(prototype, "write", (async (bytes: Uint8Array, _offset: number, length: number) => {
    called.resolve();
    await diskRecovered.promise;
    return { bytesWritten: length, buffer: bytes };
  }) as typeof prototype.write);
  // Each update is 6 MB. The in-flight first write also counts toward the queue limit.
  const big = [setting("big", randomBytes(3_000_000).toString("hex"))];
  store.append(big);
  await called.promise;
  const isSaving: boolean[] = [];
  for (let i = 1; i < 30; i++) {
    store.append(big);
    isSaving.push(store.report().saving);
  }
  const acceptedCount = isSaving.indexOf(false);
  // Random hex compresses by half at most, so each record is 3 to 6 MB.
  assert.ok(acceptedCount >= 9 && acceptedCount <= 22, `${acceptedCount} updates were accepted`);
  assert.ok(!isSaving.slice(acceptedCount).includes(true));
  assert.match(store.report().detail, /bytes are waiting for the disk/);
  assert.equal(store.report().bytes, 0);

  diskRecovered.resolve();
  await store.flush();
  t.mock.restoreAll();
  assert.equal(await readSaved(directory), undefined);
  // After a failed write, the state store must still be able to save a new base snapshot.
  const base = store.begin();
  await base.write([setting("A", "1")]);
  await base.done();
  store.append([setting("A", "2")]);
  await store.close();
  assert.deepEqual(await readSaved(directory), { A: "2" });
});

test("does not leak writes queued before a failure into the next base snapshot", async (t) => {
  const directory = newDirectory();
  const store = await createSavedStore(directory, [setting("A", "old")]);
  const prototype = await fileHandlePrototype();
  const diskRecovered = Promise.withResolvers<void>();
  // oxlint-disable-next-line typescript/unbound-method -- called with the handle it belongs to
  const write = prototype.write as (this: FileHandle, ...args: unknown[]) => ReturnType<FileHandle["write"]>;
  t.mock.method(prototype, "write", async function slow(this: FileHandle, ...args: unknown[]) {
    await diskRecovered.promise;
    return write.apply(this, args);
  } as typeof prototype.write);
  store.append([setting("A", "1")]);
  const old = store.begin();
  void old.write([setting("stale", "1")]);
  // This path exceeds the sync protocol's length limit, so encoding fails.
  store.append([{ ...setting("A", "2"), path: `/${"x".repeat(3000)}` }]);
  assert.equal(store.report().saving, false);
  const base = store.begin();
  void base.write([setting("A", "3")]);
  const done = base.done();
  store.append([setting("B", "1")]);
  diskRecovered.resolve();
  await done;
  await store.flush();
  assert.equal(store.report().saving, true);
  await store.close();
  assert.deepEqual(await readSaved(directory), { A: "3", B: "1" });
});

test("restores a batch that spans several records completely or not at all", async () => {
  const directory = newDirectory();
  const batch = Array.from({ length: 1200 }, (_, i) => setting(`K${i}`, "1"));
  const store = await createSavedStore(directory, [setting("A", "1")]);
  store.append(batch);
  await store.close();
  assert.equal(Object.keys((await readSaved(directory)) ?? {}).length, 1201);

  const [journal = ""] = journals(directory);
  truncateSync(journal, statSync(journal).size - 1);
  assert.deepEqual(await readSaved(directory), { A: "1" });
  const next = await restoreStore(directory);
  next.append([setting("B", "1")]);
  await next.close();
  assert.deepEqual(await readSaved(directory), { A: "1", B: "1" });
});
