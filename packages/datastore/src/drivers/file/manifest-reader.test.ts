import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { systemClock } from "@bulrush/base";
import { ManualClock, tempDirectory } from "@bulrush/testkit";
import type { ManifestFile } from "../../manifest/list-files.ts";
import type { ParsedManifest } from "../../manifest/parse.ts";
import { ManifestReader, type ManifestReaderOptions } from "./manifest-reader.ts";

const root = tempDirectory();

const TIER = "apiVersion: projectcalico.org/v3\nkind: Tier\nmetadata: {name: t}\n";
const LARGE = `${TIER}# ${"x".repeat(2000)}\n`;

function file(name: string, text: string, stamp = "1"): ManifestFile {
  const absolute = join(root, name);
  writeFileSync(absolute, text);
  return { path: name, absolute, stamp, bytes: text.length };
}

function names(parsed: ParsedManifest | undefined): string[] | undefined {
  return parsed?.resources.map(({ resource }) => resource.metadata.name);
}

interface Fixture {
  readonly reader: ManifestReader;
  /** Resolves the next time that the reader calls `onReady`. */
  readonly ready: () => Promise<void>;
}

function createFixture(options: Partial<ManifestReaderOptions> = {}): Fixture {
  let wake = (): void => undefined;
  const reader = new ManifestReader({
    clock: systemClock({ keepAlive: true }),
    maxFileBytes: 10_000,
    inlineBytes: 1000,
    onReady: () => wake(),
    ...options,
  });
  return { reader, ready: () => new Promise((resolve) => (wake = resolve)) };
}

test("ManifestReader reads a small file inline and rejects a file over the size limit", async () => {
  const { reader } = createFixture();
  assert.deepEqual(names(await reader.read(file("a.yaml", TIER), false)), ["t"]);
  const oversized = await reader.read(file("b.yaml", "x".repeat(10_001)), false);
  assert.equal(oversized?.problems[0]?.message, "File size is 10001 bytes, limit is 10000");
});

test("ManifestReader reads a large file in a worker thread and calls onReady", async () => {
  const { reader, ready } = createFixture();
  const large = file("c.yaml", LARGE);
  const isReady = ready();
  assert.equal(await reader.read(large, false), undefined);
  assert.equal(await reader.read(large, false), undefined);
  await isReady;
  assert.deepEqual(names(await reader.read(large, false)), ["t"]);
});

test("ManifestReader waits for a large file when wait is true", async () => {
  const { reader } = createFixture();
  const [valid, invalid] = [file("d.yaml", LARGE), file("e.yaml", `${LARGE}---\n]\n`)];
  assert.deepEqual(names(await reader.read(valid, true)), ["t"]);
  const parsed = await reader.read(invalid, true);
  assert.match(parsed?.problems[0]?.message ?? "", /^Cannot read this document/);
  assert.equal(parsed?.problems[0]?.source?.line, 6);
});

test("ManifestReader restarts the read of a changed file and cancels the read of a removed file", async () => {
  const { reader } = createFixture();
  assert.equal(await reader.read(file("f.yaml", LARGE, "1"), false), undefined);
  const changed = file("f.yaml", LARGE.replace("name: t", "name: u"), "2");
  assert.deepEqual(names(await reader.read(changed, true)), ["u"]);
  assert.equal(await reader.read(changed, false), undefined);
  reader.retain(new Set());
  assert.equal(await reader.read(changed, false), undefined);
  reader.close();
});

test("ManifestReader fails a file that exceeds the time or memory limit and continues with the next file", async () => {
  const clock = new ManualClock();
  const slow = createFixture({ clock, timeoutMs: 500 });
  const reading = slow.reader.read(file("g.yaml", LARGE), true);
  while (clock.pending === 0) await new Promise((resolve) => setImmediate(resolve));
  await clock.advance(500);
  assert.equal((await reading)?.problems[0]?.message, "Timed out reading the file after 500 ms");
  assert.deepEqual(names(await slow.reader.read(file("h.yaml", LARGE), true)), ["t"]);

  const small = createFixture({ maxFileBytes: 10_000_000, maxHeapMiB: 16 });
  const heavy = file("i.yaml", `a: [${"{x: 1},".repeat(200_000)}]\n`);
  const [problem] = (await small.reader.read(heavy, true))?.problems ?? [];
  assert.match(problem?.message ?? "", /^Cannot read the file: .*memory/);
  assert.deepEqual(problem?.source, { file: "i.yaml", document: 0, line: 0 });
});

test("ManifestReader postpones small files once a scan has parsed enough", async () => {
  const { reader } = createFixture({ inlineBytes: 1e6, maxFileBytes: 1e6 });
  await reader.read(file("j.yaml", "#".repeat(600_000)), false);
  assert.equal(await reader.read(file("k.yaml", TIER), false), undefined);
  reader.retain(new Set());
  assert.deepEqual(names(await reader.read(file("k.yaml", TIER), false)), ["t"]);
});

/** Starts a scan of a directory with `files` files, and returns whether it reads another file after `bytes` of others. */
async function readsMoreAfter(reader: ManifestReader, bytes: number, files: number): Promise<boolean> {
  reader.retain(new Set(Array.from({ length: files }, (_, i) => `${i}.yaml`)));
  await reader.read(file("flood.yaml", "#".repeat(bytes)), false);
  return (await reader.read(file("next.yaml", TIER), false)) !== undefined;
}

test("ManifestReader reads 500 kB in one scan, and shortens its scans only while it has a backlog", async () => {
  const { reader } = createFixture({ inlineBytes: 1e6, maxFileBytes: 1e6 });
  assert.equal(await readsMoreAfter(reader, 500_000, 100), true);
  assert.equal(await readsMoreAfter(reader, 600_000, 100), false);
  assert.equal(await readsMoreAfter(reader, 200_000, 100), false);
  assert.equal(await readsMoreAfter(reader, 100_000, 100), true);
  assert.equal(await readsMoreAfter(reader, 500_000, 100), true);
});

test("ManifestReader neither shortens nor lengthens the scans of a large directory with a backlog", async () => {
  const { reader } = createFixture({ inlineBytes: 1e6, maxFileBytes: 1e6 });
  assert.equal(await readsMoreAfter(reader, 600_000, 20_000), false);
  assert.equal(await readsMoreAfter(reader, 600_000, 20_000), false);
  assert.equal(await readsMoreAfter(reader, 500_000, 20_000), true);
});

test("ManifestReader reads one postponed file in each scan, even if other files use up the budget", async () => {
  const { reader } = createFixture({ inlineBytes: 1e6, maxFileBytes: 1e6 });
  const flood = file("flood.yaml", "#".repeat(600_000));
  const waiting = new Set([file("first.yaml", TIER), file("second.yaml", TIER)]);
  const paths = new Set([flood, ...waiting].map(({ path }) => path));
  const readsByScan: string[][] = [];
  for (let scan = 0; scan < 3; scan++) {
    reader.retain(paths);
    await reader.read(flood, false);
    const reads: string[] = [];
    for (const candidate of waiting) {
      if ((await reader.read(candidate, false)) === undefined) continue;
      waiting.delete(candidate);
      reads.push(candidate.path);
    }
    readsByScan.push(reads);
  }
  assert.deepEqual(readsByScan, [[], ["first.yaml"], ["second.yaml"]]);
});
