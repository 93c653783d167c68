/** Checks the bundles that the images ship. `real-cluster` runs them in the images, with the Kubernetes datastore. */
import assert from "node:assert/strict";
import { globSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { freePorts, tempDirectory, waitFor } from "@bulrush/testkit";
import { readBuildContext } from "@bulrush/testkit/tools/build-context";
import { execa } from "execa";
import { buildBundle } from "../../harness/bundle.ts";
import { citedPage } from "../../harness/cited-page.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { EtcdServer } from "../../harness/kube/etcd-server.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { Program } from "../../harness/program.ts";

const TEST_PATH = /\b(testkit|testing|bench|fake|fixtures?|harness|scripted|fast-check)\b|\.test\.ts$/;
const VERSION = "9.8.7-rc.1";
const DOCS_URL = `https://git.example.com/x/bulrush/blob/v${VERSION}/docs`;
const DEMO = join(REPOSITORY, "e2e/demo");

/** The bundle is outside the repository, so it cannot fall back on the workspace's node_modules. */
let bundle = "";
before(async () => {
  bundle = await buildBundle(`--version=${VERSION}`, `--docs-url=${DOCS_URL}`);
});

const ctl = (args: readonly string[], env: Record<string, string> = {}): Promise<string> =>
  execa(join(bundle, "bin/bulrushctl"), args, { env, cwd: bundle }).then(({ stdout }) => stdout);

test("the bundle is under 40 MB and has source maps, but no source or test code", () => {
  const files = globSync("**", { cwd: bundle }).filter((path) => statSync(join(bundle, path)).isFile());
  const bytes = files.reduce((sum, path) => sum + statSync(join(bundle, path)).size, 0);
  assert.ok(bytes < 40e6, `the bundle has ${bytes} bytes`);
  assert.deepEqual(
    files.filter((path) => /(?<!\.d)\.tsx?$/.test(path)),
    [],
  );
  const sources = globSync("lib/*.js", { cwd: bundle }).flatMap((path) => {
    const map = JSON.parse(readFileSync(join(bundle, `${path}.map`), "utf8")) as {
      sources: string[];
      sourcesContent?: string[];
    };
    assert.equal(map.sourcesContent, undefined);
    return map.sources.map((source) => source.replace(/^.*?\b(?=node_modules|packages|proto)/, ""));
  });
  assert.ok(sources.includes("packages/agent/src/daemon.ts"));
  assert.deepEqual(
    sources.filter((path) => TEST_PATH.test(path)),
    [],
  );
  assert.match(readFileSync(join(bundle, "LICENSES.txt"), "utf8"), /^===== fastify =====$/m);
});

test("the bundle has a package.json for the packages in the programs and in the console", () => {
  const lockfile = readFileSync(join(REPOSITORY, "pnpm-lock.yaml"), "utf8");
  const packages = globSync("bundled/**/package.json", { cwd: bundle }).map(
    (path) => JSON.parse(readFileSync(join(bundle, path), "utf8")) as { name: string; version: string },
  );
  for (const { name, version } of packages) assert.ok(lockfile.includes(`${name}@${version}`), name);
  const names = packages.map(({ name }) => name);
  for (const name of ["ws", "fastify", "@kubernetes/client-node", "preact"]) assert.ok(names.includes(name), name);
});

test("every program reports the version that it was built with", async () => {
  for (const program of ["bulrush-agent", "bulrush-bgp", "bulrush-manager", "bulrush-typha", "bulrushctl"])
    assert.equal((await execa(join(bundle, "bin", program), ["--version"])).stdout, VERSION);
});

test("messages cite a page by its URL in the release, never by a bare path", async () => {
  for (const file of globSync("{lib,console}/**/*.js", { cwd: bundle }))
    assert.equal(readFileSync(join(bundle, file), "utf8").match(/(?<![\w/])docs\/[\w/-]+\.md/g), null, file);
  assert.equal(await citedPage(join(bundle, "bin/bulrushctl")), `${DOCS_URL}/reference/configuration.md`);
});

test("the agent has a pool thread for each of its five kernel monitors, and four for other work", async () => {
  const script = join(tempDirectory(), "print-threads.cjs");
  writeFileSync(
    script,
    `const fs = require("node:fs");
    process.on("exit", () => {
      fs.stat("/", () => {}); // Starts the pool, if nothing else has.
      for (const path of fs.globSync("/proc/self/task/*/comm")) fs.writeSync(1, fs.readFileSync(path));
    });`,
  );
  const env = { NODE_OPTIONS: `--require ${script}` };
  const { stdout } = await execa(join(bundle, "bin/bulrush-agent"), ["--version"], { env });
  assert.equal(stdout.match(/^libuv-worker$/gm)?.length, 9);
});

test("every bulrushctl command loads", async () => {
  const commandsOf = async (...parent: string[]): Promise<string[][]> =>
    [...(await ctl([...parent, "--help"])).matchAll(/^ {2}([a-z][a-z-]+) /gm)]
      .map(([, name = ""]) => name)
      .filter((name) => name !== "help" && name !== "bulrushctl")
      .map((name) => [...parent, name]);
  const commands = [...(await commandsOf()), ...(await commandsOf("debug"))];
  assert.ok(commands.length > 20);
  for (const command of commands) assert.match(await ctl([...command, "--help"]), /Usage/);
});

test("the modules that are loaded on demand are present", async () => {
  const script = `
    assert.equal(typeof require("pino-pretty").prettyFactory, "function");
    assert.equal(typeof require("msgpackr-extract").extractStrings, "function");
    assert.equal(require("koffi").load(null).func("int getpid()")(), process.pid);`;
  await execa({ cwd: join(bundle, "lib") })`${process.execPath} --input-type=commonjs -e ${script}`;
});

test("Typha serves a directory of manifests and reports its version", async (t) => {
  const [port = 0, admin = 0] = await freePorts(2);
  const typha = new Program(join(bundle, "bin/bulrush-typha"), {
    logFile: join(tempDirectory(), "typha.log"),
    env: {
      DATASTORE_TYPE: "file",
      BULRUSH_DATASTORE_DIR: DEMO,
      TYPHA_LOGFILEPATH: "none",
      TYPHA_STATEDIR: "none",
      TYPHA_SERVERHOST: "127.0.0.1",
      TYPHA_SERVERPORT: String(port),
      TYPHA_ADMINPORT: String(admin),
      TYPHA_ADMINAUTHENTICATION: "none",
    },
  });
  t.after(() => typha.stop("SIGKILL"));
  const openApi = await waitFor(
    "the admin API",
    () => fetch(`http://localhost:${admin}/api/v1/openapi.json`),
    typha.whileRunning,
  );
  assert.equal(openApi.status, 200);
  assert.match(
    await ctl(["debug", "watch", "--syncer", "felix", "--once", "--addr", `127.0.0.1:${port}`]),
    /kns\.shop/,
  );
  assert.ok(typha.logTail(100).includes(`"${VERSION}"`));
});

test("Typha and the programs on each node load client-node only on demand", async () => {
  const load = (file: string, loaded = new Set<string>()): Set<string> => {
    if (loaded.has(file)) return loaded;
    const imports = readFileSync(join(bundle, "lib", file), "utf8").matchAll(/(?:from|import)"\.\/([^"]+)"/g);
    loaded.add(file);
    for (const [, next = ""] of imports) load(next, loaded);
    return loaded;
  };
  const drivers = globSync("kubernetes-driver-*.js", { cwd: join(bundle, "lib") });
  assert.notEqual(drivers.length, 0);
  const programs = ["bulrush-typha.js", "bulrush-agent.js", "bulrush-bgp.js", "dataplane-worker.js", "dns-worker.js"];
  for (const file of [...programs, ...drivers].flatMap((entry) => [...load(entry)]))
    assert.doesNotMatch(readFileSync(join(bundle, "lib", `${file}.map`), "utf8"), /\/(client-node|ajv)\//, file);
  const script = `new (await import("./kubeconfig-library.js")).KubeConfig().loadFromString("kind: Config\\napiVersion: v1")`;
  await execa({ cwd: join(bundle, "lib") })`${process.execPath} --input-type=module -e ${script}`;
});

test("bulrushctl reads a datastore configuration file and writes to etcd", { skip: skipWithoutKube() }, async (t) => {
  const etcd = await EtcdServer.start();
  t.after(() => etcd.stop());
  const file = join(tempDirectory(), "config.yaml");
  const spec = `{datastoreType: etcdv3, etcdEndpoints: "${etcd.endpoint}"}`;
  writeFileSync(file, `{apiVersion: projectcalico.org/v3, kind: CalicoAPIConfig, spec: ${spec}}`);
  const env = { BULRUSH_DATASTORE_CONFIG: file };
  await ctl(["initialize"], env);
  assert.match(await ctl(["get", "tiers"], env), /^default /m);
});

test("no package has a production dependency on the test kit", () => {
  for (const [path, contents] of readBuildContext()) {
    if (!path.endsWith("package.json")) continue;
    const { dependencies = {} } = JSON.parse(String(contents)) as { dependencies?: object };
    assert.ok(!("@bulrush/testkit" in dependencies), path);
  }
});
