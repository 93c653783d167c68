import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { kernelTests, ManualClock, recordingLogger, tempDirectory } from "@bulrush/testkit";
import { testFlow } from "../testing/flows.ts";
import { FlowStore } from "./flow-store.ts";
import { totalsOf } from "./totals.ts";

function createStore(t: TestContext, directory = tempDirectory()) {
  const [clock, logger] = [new ManualClock(1000), recordingLogger()];
  const period = () => ({ fromMs: 0, toMs: clock.nowMs() });
  const store = new FlowStore({ directory, node: "n1", clock, logger, period, onDowntime() {} });
  t.after(() => store.close());
  const add = (port: number): void => store.add(totalsOf(testFlow({ port, lastMs: clock.nowMs() })));
  const contents = async (): Promise<string> => {
    const { flows, gaps } = await store.query({});
    return [...flows.map(({ count, port }) => `${count}x${port}`).sort(), ...gaps.map(({ kind }) => kind)].join();
  };
  return { store, clock, logger, add, contents, directory, file: join(directory, "flows-v1.db") };
}

function defineTests(): void {
  const root = tempDirectory();

  test("sets a corrupt file aside, whether a save or a query finds it, and starts a new one", async (t) => {
    const { store, add, contents, directory, file } = createStore(t);
    add(80);
    await store.save();
    const intact = readFileSync(file, "latin1");
    const damaged = ["not a database".repeat(99), intact.slice(0, 9000), intact.replace('"port":80', '"port":81')];
    for (const text of damaged)
      for (const isQueryFirst of [true, false]) {
        writeFileSync(file, text, "latin1");
        add(80);
        if (isQueryFirst) assert.equal(await contents(), "1x80,storage,no-answer");
        await store.save();
        assert.equal(await contents(), "1x80,storage");
      }
    assert.deepEqual(readdirSync(directory), ["flows-v1.db", "flows-v1.db.corrupt"]);
    assert.deepEqual([store.errors, statSync(file).mode & 0o777], [6, 0o600]);
  });

  for (const directory of ["", "/dev/null/flows"])
    test(`keeps the last hour in memory if the directory is "${directory}"`, async (t) => {
      const { store, clock, add, contents } = createStore(t, directory);
      add(80);
      await clock.advance(3_700_000);
      add(81);
      await store.save();
      assert.equal(await contents(), "1x81,storage");
    });

  test("answers from memory while a write is stalled", async (t) => {
    const { store, clock, add, contents, file } = createStore(t);
    // Opening a pipe for writing blocks until it has a reader.
    execFileSync("mkfifo", [file]);
    add(80);
    const saving = store.save();
    await clock.advance(0);
    add(80);
    const answer = contents();
    await clock.advance(600_000);
    const results = [await answer, store.isSaveDue()];
    const reader = openSync(file, "r+");
    await saving;
    closeSync(reader);
    assert.deepEqual(results, ["2x80,no-answer", false]);
  });

  test("a full disk keeps the saved flows readable, and the record never fills the disk", async (t) => {
    const directory = mkdtempSync(join(root, "disk"));
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=512k", "tmpfs", directory]);
    t.after(() => execFileSync("umount", ["--lazy", directory]));
    const { store, logger, add, contents } = createStore(t, directory);
    const other = join(directory, "other");
    add(80);
    await store.save();
    assert.throws(() => writeFileSync(other, Buffer.alloc(2 ** 20)), /ENOSPC/);
    add(80);
    await store.save();
    assert.equal(await contents(), "2x80");
    rmSync(other);
    await store.save();
    assert.equal(await contents(), "2x80");
    assert.match(logger.records.map(({ message }) => message).join(), /^Failed to save flows.*,Resumed saving flows$/);

    for (let port = 1000; port < 2000; port++) {
      add(port);
      if (port % 100 === 0) await store.save();
    }
    writeFileSync(other, Buffer.alloc(250 * 1024));
    assert.equal((await store.query({})).flows.length, 1001);
  });
}

kernelTests(import.meta.filename, defineTests, { unshare: ["--mount"] });
