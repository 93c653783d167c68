import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { skipWithoutKube } from "../harness/kube/binaries.ts";
import { parseDemoArguments } from "./arguments.ts";
import { checkSample, runDemo, runDemoWithEnv, lastFlows, MAIN } from "./testing.ts";
import { REPOSITORY } from "../harness/paths.ts";

const SAMPLE: string = join(REPOSITORY, "e2e/demo");

test("parseDemoArguments() parses options and reports invalid values", () => {
  assert.deepEqual(parseDemoArguments(["--once", "-o", "json", "-f", SAMPLE]), {
    once: true,
    json: true,
    path: SAMPLE,
    isSample: false,
    datastore: "file",
  });
  assert.deepEqual(parseDemoArguments(["--datastore", "tape"]), { error: "Unknown datastore 'tape'" });
  assert.equal(parseDemoArguments(["--help"]), "help");
  assert.deepEqual(parseDemoArguments(["-o", "xml"]), { error: "Unknown output 'xml'" });
  assert.deepEqual(parseDemoArguments(["-f", "/no/such"]), { error: "No such file or directory: '/no/such'" });
});

for (const datastore of ["kubernetes", "etcdv3"]) {
  test(`demo --once --datastore ${datastore} produces the sample's expected verdicts`, {
    skip: skipWithoutKube(),
  }, () => {
    const { status, stdout, stderr } = runDemo("--once", "-o", "json", "--datastore", datastore);
    assert.equal(status, 0, stderr);
    checkSample(lastFlows(stdout));
  });

  test(`demo --datastore ${datastore} prints the setup command if the server binaries are missing`, () => {
    const cache = tempDirectory();
    const { status, stderr } = runDemoWithEnv({ XDG_CACHE_HOME: cache }, "--once", "--datastore", datastore);
    rmSync(cache, { recursive: true });
    assert.equal(status, 2);
    assert.equal(stderr, "kube-apiserver and etcd are not built; run `npm run setup:kube` once\n");
  });
}

test("demo accepts a single file and reports skipped pods and invalid manifests", () => {
  const directory = tempDirectory();
  const file = join(directory, "mine.yaml");
  const pod = (name: string, spec: string, status: string): string =>
    `apiVersion: v1\nkind: Pod\nmetadata: { name: ${name} }\nspec: { ${spec} }\nstatus: { ${status} }\n---\n`;
  const container = "containers: [{ name: c, ports: [{ containerPort: 80 }] }]";
  writeFileSync(
    file,
    [
      pod("one", `nodeName: n1, ${container}`, "podIP: 10.65.9.1"),
      pod("two", `nodeName: n2, ${container}`, "podIP: 10.65.9.2"),
      pod("waiting", container, ""),
      pod("done", `nodeName: n1, ${container}`, "podIP: 10.65.9.3, phase: Succeeded"),
      pod("twin", `nodeName: n1, ${container}`, "podIP: 10.65.9.1"),
      "kind: Nonsense\napiVersion: v1\nmetadata: { name: x }\n",
    ].join(""),
  );
  const { status, stdout, stderr } = runDemo("--once", "-o", "json", "-f", file);
  rmSync(directory, { recursive: true });
  assert.equal(status, 0, stderr);
  const names = lastFlows(stdout).map(({ from, to, verdict }) => `${from} ${to} ${verdict}`);
  assert.deepEqual(names, ["default/one default/two allow", "default/two default/one allow"]);
  assert.match(stderr, /Skipping default\/waiting: it is not scheduled/);
  assert.match(stderr, /Skipping default\/done/);
  assert.match(stderr, /Skipping default\/twin: its address 10\.65\.9\.1 is already used by default\/one/);
  assert.match(stderr, /Nonsense/);
});

test("demo reports the effect and latency of a manifest edit, and exits with 0 on SIGTERM", async () => {
  const directory = tempDirectory();
  cpSync(SAMPLE, directory, { recursive: true });
  const child = spawn(process.execPath, ["--conditions=bulrush-source", MAIN, "-o", "json", "-f", directory]);
  let stderr = "";
  let stdout = "";
  const waitForOutput = (pattern: RegExp, from: number): Promise<void> =>
    new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(new Error(`No ${pattern} in:\n${stderr}`)), 90_000);
      const check = (): void => {
        if (!pattern.test(stderr.slice(from))) return;
        clearTimeout(timer);
        child.stderr.off("data", check);
        resolve();
      };
      child.stderr.on("data", check);
      check();
    });
  child.stderr.on("data", (chunk) => (stderr += String(chunk)));
  child.stdout.on("data", (chunk) => (stdout += String(chunk)));
  const exited = new Promise<number | null>((resolve) => child.on("exit", resolve));
  after(() => {
    child.kill("SIGKILL");
  });
  await waitForOutput(/Edit a file/, 0);
  const url = /Typha console: (\S+)/.exec(stderr)?.[1] ?? "";
  assert.match(await (await fetch(url)).text(), /<script type="module" src="console\.js">/);
  const status = (await (await fetch(`${url}api/v1/status`)).json()) as { connections: { streaming: number } };
  assert.ok(status.connections.streaming >= 2, "the agents of both nodes are connected");
  const outputOffset = stderr.length;
  const file = join(directory, "30-shop-policy.yaml");
  writeFileSync(file, readFileSync(file, "utf8").replace("role == 'backend'", "role == 'nobody'"));
  await waitForOutput(
    /Applied the change on all nodes in \d+ ms[\s\S]*shop\/api -> shop\/db .* no longer connects[\s\S]*Edit a file/,
    outputOffset,
  );
  const flows = lastFlows(stdout);
  assert.ok(flows.every((flow) => flow.verdict === flow.explained));
  child.kill("SIGTERM");
  assert.equal(await exited, 0);
});
