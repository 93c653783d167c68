import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import type { FleetView } from "@bulrush/proto/admin";
import { skipWithoutNamespaces, tempDirectory, waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { skipWithoutKube } from "../harness/kube/binaries.ts";
import { parseDemoArguments } from "./arguments.ts";
import { checkFanOut, checkSample, runDemo, runDemoWithEnv, lastFlows, MAIN, DEMO_TIMEOUT_MS } from "./testing.ts";
import { REPOSITORY } from "../harness/paths.ts";
import { expectOutput, readStep } from "../harness/shell-blocks.ts";

const SAMPLE: string = join(REPOSITORY, "e2e/demo");

test("parseDemoArguments() parses options and reports invalid values", () => {
  assert.deepEqual(parseDemoArguments(["--once", "-o", "json", "-f", SAMPLE]), {
    once: true,
    json: true,
    path: SAMPLE,
    hasStory: false,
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
      ...["twin", "other-twin"].map((name) => pod(name, `nodeName: n1, ${container}`, "podIP: 10.65.9.4")),
      "kind: Nonsense\napiVersion: v1\nmetadata: { name: x }\n",
    ].join(""),
  );
  const { status, stdout, stderr } = runDemo("--once", "-o", "json", "-f", file);
  rmSync(directory, { recursive: true });
  assert.equal(status, 0, stderr);
  const names = lastFlows(stdout).map(({ from, to, verdict }) => `${from} ${to} ${verdict}`);
  const pods = ["default/one", "default/two", "default/waiting"];
  assert.deepEqual(
    names.sort(),
    pods.flatMap((from) => pods.flatMap((to) => (from === to ? [] : `${from} ${to} allow`))),
  );
  assert.match(stderr, /Skipping default\/done/);
  assert.match(stderr, /Skipping default\/twin: Address 10\.65\.9\.4 is also claimed by Pod default\/other-twin/);
  assert.match(stderr, /Nonsense/);
});

test("demo probes Deployments, and fails if the manifests have nothing to test", () => {
  const directory = tempDirectory();
  const policy = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: { name: closed, namespace: shop }\n";
  writeFileSync(join(directory, "policy.yaml"), `${policy}spec: { podSelector: { matchLabels: { app: db } } }\n`);
  const empty = runDemo("--once", "-f", directory);
  assert.equal(empty.status, 1);
  assert.match(empty.stderr, /Nothing to test/);
  for (const app of ["web", "db"]) {
    const containers = [{ name: app, image: app, ports: [{ containerPort: 80 }] }];
    const spec = {
      selector: { matchLabels: { app } },
      template: { metadata: { labels: { app } }, spec: { containers } },
    };
    const deployment = { apiVersion: "apps/v1", kind: "Deployment", metadata: { name: app, namespace: "shop" }, spec };
    writeFileSync(join(directory, `${app}.json`), JSON.stringify(deployment));
  }
  const { status, stdout, stderr } = runDemo("--once", "-o", "json", "-f", directory);
  rmSync(directory, { recursive: true });
  assert.equal(status, 0, stderr);
  const names = lastFlows(stdout).map(({ from, to, verdict }) => `${from} ${to} ${verdict}`);
  assert.deepEqual(names.sort(), ["shop/db shop/web allow", "shop/web shop/db deny"]);
});

test("demo without namespaces shows the fan-out and says that the verdicts are computed", () => {
  // The limit applies only to the new user namespace, in which the kernel then refuses to create another.
  const script = 'ip link set lo up && echo 0 > /proc/sys/user/max_user_namespaces && exec "$@"';
  const demo = [process.execPath, "--conditions=bulrush-source", MAIN, "--once", "-o", "json"];
  const args = ["--user", "--map-root-user", "--net", "sh", "-c", script, "sh", ...demo];
  const { status, stdout, stderr } = spawnSync("unshare", args, { encoding: "utf8", timeout: DEMO_TIMEOUT_MS });
  assert.equal(status, 0, stderr);
  assert.match(
    stderr,
    /Namespaces are not available[\s\S]*All agents are simulated[\s\S]*40 flows computed, not probed/,
  );
  checkFanOut(stderr);
  assert.match(stderr, /saved record[\s\S]*breaks 0 of 6 recorded connections[\s\S]*shop\/db confirmed/);
  assert.partialDeepStrictEqual(JSON.parse(stdout), { probed: false });
  checkSample(lastFlows(stdout));
});

test("the tutorial's command prints the documented steps, serves bulrushctl, follows an edit of the draft, and ends on Ctrl-C", {
  skip: skipWithoutNamespaces(),
}, async () => {
  const [block = assert.fail()] = readStep("demo");
  const shell = spawn("bash", ["--norc", "-c", `exec 2>&1; ${block.script}`], { cwd: REPOSITORY, detached: true });
  const closed = once(shell, "close");
  let output = "";
  shell.stdout.on("data", (chunk) => (output += String(chunk)));
  try {
    const hasPrompted = (): boolean => output.includes("Ctrl-C exits") || shell.exitCode !== null;
    await waitFor(hasPrompted, { diagnostics: () => output, timeoutMs: DEMO_TIMEOUT_MS });
    expectOutput(block, output);
    // Another test's demo may have the default ports.
    const exportPorts = /export MANAGER_ADMINPORT=.*/.exec(output)?.[0] ?? "";
    const env = { PATH: process.env["PATH"], HOME: tempDirectory() };
    for (const command of readStep("demo-commands")) {
      const script = `${exportPorts}\n${command.script}`;
      const { stdout } = await execa("bash", ["--norc", "-ec", script], { cwd: REPOSITORY, env, extendEnv: false });
      expectOutput(command, stdout);
    }
    const draft = join(/Edit (\S+) and save/.exec(output)?.[1] ?? "", "30-shop-policy.yaml");
    writeFileSync(draft, readFileSync(draft, "utf8").replace(/.*# From shop\/web\n.*\n/, ""));
    await waitFor(() => /shop\/web -> shop\/api .* no longer connects/.test(output), { diagnostics: () => output });
  } finally {
    if (shell.exitCode === null) process.kill(-(shell.pid ?? assert.fail()), "SIGINT");
    await closed;
  }
});

test("demo moves the agents when a Typha is killed, reports the effect of an edit, and exits with 0 on SIGTERM", async () => {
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
  await waitForOutput(/Ctrl-C exits/, 0);
  const url = /Console: (\S+?)#/.exec(stderr)?.[1] ?? "";
  assert.match(await (await fetch(url)).text(), /<script type="module" src="console\.js">/);
  const fleet = async (): Promise<FleetView> => (await (await fetch(`${url}api/v1/fleet`)).json()) as FleetView;
  await waitFor("all Typhas report a healthy fleet", async () => {
    assert.partialDeepStrictEqual(await fleet(), { healthy: true, problems: [], agents: { connected: 2 } });
    assert.deepEqual((await fleet()).typhas.map(({ name }) => name).sort(), ["typha-1", "typha-2", "typha-3"]);
    // 1 + floor(1.2 * 2 nodes / (3 replicas - 1))
    for (const { report } of (await fleet()).typhas)
      assert.partialDeepStrictEqual(report, { limit: 2, status: { balance: { typhas: 3 } } });
  });
  for (const [line, expected] of [
    ["1", /typha-1 {2}down[\s\S]*of the kill/],
    ["2", /typha-3 .* 2 of 10000 connections, including elm and oak[\s\S]*of the kill/],
    ["3", /typha-3 is the last running Typha/],
    ["1", /typha-1 .* 1 of 3 connections[\s\S]*1 client moved\. The load was even/],
  ] as const) {
    const offset = stderr.length;
    child.stdin.write(`${line}\n`);
    await waitForOutput(expected, offset);
    await waitFor("the console shows both agents", async () => (await fleet()).agents.connected === 2);
  }
  const file = join(directory, "30-shop-policy.yaml");
  const policies = readFileSync(file, "utf8");
  writeFileSync(file, policies.replace("types: [Ingress]", "types: [Ingress"));
  await waitForOutput(/30-shop-policy\.yaml[\s\S]*The change was not applied[\s\S]*Ctrl-C exits/, stderr.length);
  const outputOffset = stderr.length;
  writeFileSync(file, policies.replace("role == 'backend'", "role == 'nobody'"));
  await waitForOutput(
    /Applied the change on all nodes in \d+ ms[\s\S]*shop\/api -> shop\/db .* no longer connects[\s\S]*Ctrl-C exits/,
    outputOffset,
  );
  const flows = lastFlows(stdout);
  assert.ok(flows.every((flow) => flow.verdict === flow.explained));
  child.kill("SIGTERM");
  assert.equal(await exited, 0);
});
