/** Kills `bulrushctl apply` while it writes to a directory. No file may be corrupted, and a rerun must succeed. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, watch, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { runCli } from "@bulrush/ctl/testing";
import { loadManifests } from "@bulrush/datastore/manifests";
import { CALICO_V3 } from "@bulrush/model";
import { tempDirectory } from "@bulrush/testkit";
import { REPOSITORY } from "../../harness/paths.ts";

const PROGRAM = join(REPOSITORY, "packages/addons/ctl/bin/bulrushctl.ts");
/** Number of GlobalNetworkSets to apply, chosen to outlast the kill. */
const NEW_SETS = 700;
const root = tempDirectory();

function networkSet(name: string, nets: readonly string[]): object {
  return { apiVersion: CALICO_V3, kind: "GlobalNetworkSet", metadata: { name }, spec: { nets } };
}

/** Suspends the process with SIGSTOP, so that its files cannot change between inspection and SIGKILL. */
async function freeze({ pid = 0 }: ChildProcess): Promise<void> {
  process.kill(pid, "SIGSTOP");
  // The process state follows the parenthesized command name, and T means stopped. See proc_pid_stat(5).
  while (!/\) T /.test(readFileSync(`/proc/${pid}/stat`, "utf8"))) await setImmediate();
}

/** Kills the process once it holds the directory lock and has written at least `files` new manifests. */
async function killDuringWrite(child: ChildProcess, directory: string, files: number): Promise<void> {
  const sets = join(directory, "globalnetworksets");
  const lock = join(directory, ".bulrush.lock");
  const exited = once(child, "exit");
  let changed = Promise.withResolvers<void>();
  const watchers = [directory, sets].map((path) => watch(path, () => changed.resolve()));
  for (;;) {
    changed = Promise.withResolvers();
    const count = readdirSync(sets).filter((name) => name.endsWith(".yaml")).length;
    if (count >= files && existsSync(lock)) {
      await freeze(child);
      if (existsSync(lock)) break;
      child.kill("SIGCONT");
    }
    await Promise.race([exited, changed.promise]);
    assert.equal(child.exitCode, null, "bulrushctl exited before it could be killed");
  }
  for (const watcher of watchers) watcher.close();
  child.kill("SIGKILL");
  await exited;
}

const EXISTING_MANIFEST = `# Edited manually.
apiVersion: ${CALICO_V3}
kind: GlobalNetworkSet
metadata: { name: old }
spec: { nets: [10.0.0.0/8] }
`;

for (const files of [0, 1, 300]) {
  test(`recovers when apply is killed after writing ${files} new files`, async () => {
    const directory = join(root, `after-${files}`);
    const input = join(root, `input-${files}.json`);
    const desired = new Map<string, unknown>([
      ["old", ["10.9.0.0/16"]],
      ...Array.from({ length: NEW_SETS }, (_, i) => [`set-${i}`, [`10.${i % 256}.0.0/16`]] as const),
    ]);
    const items = [...desired].map(([name, nets]) => networkSet(name, nets as string[]));
    writeFileSync(input, JSON.stringify({ apiVersion: "v1", kind: "List", items }));
    const env = { BULRUSH_DATASTORE_DIR: directory };
    mkdirSync(join(directory, "globalnetworksets"), { recursive: true });
    writeFileSync(join(directory, "by-hand.yaml"), EXISTING_MANIFEST);

    const child = spawn(process.execPath, ["--conditions=bulrush-source", PROGRAM, "apply", "-f", input], {
      stdio: "ignore",
      env: { PATH: process.env["PATH"] ?? "", ...env },
    });
    await killDuringWrite(child, directory, files);

    // Each file must have either its old or its new contents, and temporary files must not be loaded.
    const { resources, problems } = await loadManifests(directory);
    assert.deepEqual(problems, []);
    for (const { resource, source } of resources) {
      const { name } = resource.metadata;
      const { nets } = resource.spec as { nets: unknown };
      const before = source.file.endsWith("by-hand.yaml") ? ["10.0.0.0/8"] : undefined;
      const isIntact = [before, desired.get(name)].some(
        (expected) => JSON.stringify(expected) === JSON.stringify(nets),
      );
      assert.ok(isIntact, `${name} has ${JSON.stringify(nets)}`);
    }
    assert.ok(resources.length >= files + 1, `${resources.length} resources`);

    const rerun = await runCli(["apply", "-f", input], "", env);
    assert.deepEqual([rerun.code, rerun.err], [0, ""]);
    const after = await loadManifests(directory);
    const names = after.resources.map(({ resource }) => resource.metadata.name).sort();
    assert.deepEqual([names, after.problems], [[...desired.keys()].sort(), []]);
    assert.match(readFileSync(join(directory, "by-hand.yaml"), "utf8"), /^# Edited manually\.[^]*10\.9\.0\.0/);
    const hiddenFiles = readdirSync(directory, { recursive: true }).filter((name) => /(?:^|\/)\./.test(String(name)));
    assert.deepEqual(hiddenFiles, [], "The second apply must remove leftover temporary and lock files");
  });
}
