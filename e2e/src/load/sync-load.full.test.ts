import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { must } from "@bulrush/base";
import { freePorts, tempDirectory } from "@bulrush/testkit";
import { launchTypha } from "../harness/launcher.ts";
import type { Program } from "../harness/program.ts";
import { readArguments } from "./load-arguments.ts";
import { formatSummary, type LoadSummary } from "./load-summary.ts";
import { runLoad } from "./run-load.ts";

const MAIN: string = join(import.meta.dirname, "main.ts");
const SETS = 200;

let directory = "";
let server = "";
let typha: Program | undefined;

function writeSet(index: number, version: number): void {
  const manifest = {
    apiVersion: "projectcalico.org/v3",
    kind: "GlobalNetworkSet",
    metadata: { name: `set-${index}`, labels: { version: `v${version}` } },
    spec: { nets: ["10.0.0.0/8"] },
  };
  writeFileSync(join(directory, `set-${index}.json`), JSON.stringify(manifest));
}

before(async () => {
  directory = tempDirectory();
  const [port = 0, adminPort = 0] = await freePorts(2);
  server = `127.0.0.1:${port}`;
  for (let i = 0; i < SETS; i++) writeSet(i, 0);
  typha = launchTypha({
    env: {
      DATASTORE_TYPE: "file",
      BULRUSH_DATASTORE_DIR: directory,
      TYPHA_SERVERHOST: "127.0.0.1",
      TYPHA_SERVERPORT: String(port),
      TYPHA_ADMINPORT: String(adminPort),
    },
    logFile: join(directory, "typha.log"),
  });
});
after(async () => {
  await typha?.stop("SIGKILL");
});

/** Generates load and datastore changes until `isDone` returns true. */
async function runUntil(argv: readonly string[], isDone: (summary: LoadSummary) => boolean): Promise<LoadSummary> {
  const args = must(readArguments(["--server", server, "--seconds", "600", "--settle", "600", ...argv]), "arguments");
  const abort = new AbortController();
  let version = 0;
  const writer = setInterval(() => writeSet(++version % SETS, version), 100);
  try {
    return await runLoad({
      ...args,
      program: MAIN,
      progressMs: 300,
      signal: abort.signal,
      onProgress: (summary) => {
        if (isDone(summary)) {
          clearInterval(writer);
          abort.abort();
        }
      },
    });
  } finally {
    clearInterval(writer);
  }
}

test("keeps healthy clients in sync while Typha disconnects misbehaving clients", async () => {
  const argv = ["--clients", "20", "--verifying", "2", "--processes", "2", "--storm", "10", "--storm-every", "1"];
  const bad = ["--garbage", "8", "--half-open", "8", "--slow-reader", "2", "--black-hole", "2", "--flood", "2"];
  const summary = await runUntil(
    [...argv, ...bad],
    ({ latencyMs, bad: { garbage, flood }, disconnects, verifying }) => {
      const isMeasured = latencyMs.count > 50 && verifying.updates > SETS * 2;
      return (
        isMeasured &&
        (garbage?.["reject bad-message"] ?? 0) > 0 &&
        Object.keys(flood ?? {}).length > 0 &&
        (disconnects["dropped by client"] ?? 0) > 0
      );
    },
  );
  assert.deepEqual(summary.problems, []);
  assert.deepEqual([summary.inSync, summary.verifying.inSync, summary.verifying.differentStates], [20, 2, 1]);
  assert.ok(summary.verifying.keys >= SETS);
  assert.ok(summary.connectMs.count >= 20);
  assert.equal(summary.gaps, 0);
  assert.match(formatSummary(summary), /^clients in sync +20 of 20, after \d+ dials\n/);
});

test("prints help and reports invalid arguments", () => {
  const run = (...args: string[]): { status: number | null; stdout: string; stderr: string } =>
    spawnSync(process.execPath, ["--conditions=bulrush-source", MAIN, ...args], { encoding: "utf8" });
  const help = run("--help");
  assert.equal(help.status, 0);
  assert.match(help.stdout, /^Usage: bulrush-sync-load --server/);
  const invalid = run("--server", "nowhere");
  assert.equal(invalid.status, 2);
  assert.match(invalid.stderr, /"nowhere" is not host:port\nTry bulrush-sync-load --help/);
  const unreadable = run(
    "--server",
    server,
    "--ca",
    "/nowhere",
    "--cert",
    "/nowhere",
    "--key",
    "/nowhere",
    "--server-cn",
    "x",
  );
  assert.equal(unreadable.status, 1);
  assert.match(unreadable.stderr, /Cannot read \/nowhere/);
});

test("prints JSON results, and exits with 1 if the server is unreachable", () => {
  const run = (address: string, ...args: string[]): { status: number | null; summary: LoadSummary } => {
    const { status, stdout } = spawnSync(
      process.execPath,
      ["--conditions=bulrush-source", MAIN, "--server", address, "--json", "--clients", "5", ...args],
      { encoding: "utf8" },
    );
    return { status, summary: JSON.parse(stdout) as LoadSummary };
  };
  const good = run(server, "--verifying", "1", "--seconds", "0", "--settle", "600");
  assert.deepEqual([good.status, good.summary.inSync, good.summary.problems], [0, 5, []]);
  // Port 1 is closed, so every dial is refused.
  const unreachable = run("127.0.0.1:1", "--seconds", "0", "--settle", "0");
  assert.deepEqual([unreachable.status, unreachable.summary.problems], [1, ["5 of 5 clients are not in sync"]]);
});
