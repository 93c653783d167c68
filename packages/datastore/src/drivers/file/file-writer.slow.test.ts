import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { systemClock } from "@bulrush/base";
import { resourceIdOf } from "@bulrush/convert";
import type { Resource } from "@bulrush/model";
import { tempDirectory } from "@bulrush/testkit";
import { applyResource } from "../../api/apply.ts";
import type { StoredResource } from "../../api/writer.ts";
import { loadManifests } from "../../manifest/load.ts";
import { FileWriter } from "./file-writer.ts";
import { LOCK_NAME } from "./write/file-lock.ts";
import { asWriteError } from "./write/stored.ts";

const root = tempDirectory();
const clock = systemClock({ keepAlive: true });
const { signal } = new AbortController();
const V3 = "projectcalico.org/v3";

function directory(files: Readonly<Record<string, string>> = {}): string {
  const path = mkdtempSync(join(root, "d"));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(path, name)), { recursive: true });
    writeFileSync(join(path, name), text);
  }
  return path;
}

function createWriter(path: string): FileWriter {
  return new FileWriter({ type: "file", directory: path }, { clock, lockTimeoutMs: 30_000 });
}

function policy(name: string, order: number, namespace = "shop"): Resource {
  return { apiVersion: V3, kind: "NetworkPolicy", metadata: { name, namespace }, spec: { order, types: ["Ingress"] } };
}

function tier(name: string, order: number): Resource {
  return { apiVersion: V3, kind: "Tier", metadata: { name }, spec: { order } };
}

const TIERS = ["a", "b", "c"].map((name) => `# ${name}\napiVersion: ${V3}\nkind: Tier\nmetadata: {name: ${name}}\n`);

test("create() writes a new resource to its own file, which loadManifests() reads", async () => {
  const path = directory();
  const writer = createWriter(path);
  const stored = await writer.create(policy("web", 5), signal);
  await writer.close();
  assert.equal(stored.source?.file, "networkpolicies/shop.web.yaml");
  const { resources, problems } = await loadManifests(path);
  assert.deepEqual(problems, []);
  assert.deepEqual(
    resources.map(({ resource }) => resource),
    [{ ...policy("web", 5), spec: { order: 5, tier: "default", types: ["Ingress"] } }],
  );
  assert.deepEqual(readdirSync(path), ["networkpolicies"]);
});

test("create() separates same-named kinds by API group and never overwrites an existing file", async () => {
  const path = directory({ "tiers/x.yaml": "not: ours\n" });
  const writer = createWriter(path);
  const native: Resource = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata: { name: "web" } };
  const files = [
    await writer.create(policy("web", 1, "default"), signal),
    await writer.create(native, signal),
    await writer.create(tier("x", 1), signal),
  ].map(({ source }) => source?.file);
  assert.deepEqual(files, [
    "networkpolicies/default.web.yaml",
    "networkpolicies.networking.k8s.io/default.web.yaml",
    "tiers/x-2.yaml",
  ]);
});

test("create(), update() and delete() report failed preconditions", async () => {
  const path = directory({ "tiers.yaml": TIERS[0] ?? "" });
  const writer = createWriter(path);
  const a = resourceIdOf(tier("a", 1));
  const { revision } = (await writer.get(a, signal)) as StoredResource;
  const rows: readonly [Promise<unknown>, string, RegExp][] = [
    [writer.create(tier("a", 1), signal), "DATASTORE_ALREADY_EXISTS", /Tier a .*"tiers\.yaml"/],
    [writer.update(tier("a", 1), "old", signal), "DATASTORE_CONFLICT", /Tier a has revision/],
    [writer.update(tier("z", 1), revision, signal), "DATASTORE_NOT_FOUND", /Tier z does not exist/],
    [writer.delete(a, "old", signal), "DATASTORE_CONFLICT", /Tier a has revision/],
    [writer.delete(resourceIdOf(tier("z", 1)), undefined, signal), "DATASTORE_NOT_FOUND", /Tier z does not exist/],
    [writer.delete(resourceIdOf(tier("default", 1)), undefined, signal), "DATASTORE_NOT_FOUND", /is built in/],
    [writer.get({ ...a, kind: "Tear" }, signal), "DATASTORE_NOT_SUPPORTED", /does not support kind "Tear"/],
  ];
  for (const [promise, code, message] of rows) await assert.rejects(promise, { code, message });
  assert.equal(readFileSync(join(path, "tiers.yaml"), "utf8"), TIERS[0]);
});

test("update() and delete() use the file that a resource has to itself, and keep the comment above it", async () => {
  const path = directory({ "all/b.yaml": TIERS[1] ?? "" });
  const writer = createWriter(path);
  const { stored } = await applyResource(writer, tier("b", 7), signal);
  assert.equal(stored.source?.file, "all/b.yaml");
  assert.match(readFileSync(join(path, "all/b.yaml"), "utf8"), /^# b\n[^#]*order: 7\n$/);
  await writer.delete(resourceIdOf(tier("b", 1)), stored.revision, signal);
  assert.deepEqual(readdirSync(join(path, "all")), []);
});

const list = (...items: readonly object[]): string => JSON.stringify({ apiVersion: "v1", kind: "List", items });

const SHARED_FILES = {
  "other resources": TIERS.join("---\n"),
  "a kind that Bulrush ignores": `${TIERS[0]}---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: c}}\n`,
  "an unreadable document": `${TIERS[0]}---\na: [\n`,
  "other list items": list(tier("a", 1), tier("b", 1)),
};
for (const [others, text] of Object.entries(SHARED_FILES))
  test(`update() and delete() refuse a resource that shares its file with ${others}`, async () => {
    const path = directory({ "shared.yaml": text });
    const writer = createWriter(path);
    const refusal = { code: "DATASTORE_NOT_SUPPORTED", message: /Tier a: "shared\.yaml" also contains/ };
    await assert.rejects(applyResource(writer, tier("a", 7), signal), refusal);
    await assert.rejects(writer.delete(resourceIdOf(tier("a", 1)), undefined, signal), refusal);
    await writer.close();
    assert.deepEqual([readdirSync(path), readFileSync(join(path, "shared.yaml"), "utf8")], [["shared.yaml"], text]);
  });

test("update() replaces only a Node's own document or list item in a shared file", async () => {
  const node = (name: string, spec = {}): Resource => ({ apiVersion: V3, kind: "Node", metadata: { name }, spec });
  const [first, last] = [`${TIERS[0]}---\n# Rack 1\n`, `--- ${JSON.stringify(node("inline"))}\n---\n${TIERS[1]}`];
  const path = directory({
    "a.yaml": `${first}${JSON.stringify(node("yaml"))}\n${last}`,
    "b.json": list(tier("c", 1), node("json")),
    "c.yaml": `# A YAML list\n${list(node("item"), node("other"))}`,
  });
  const writer = createWriter(path);
  const spec = { ipv4VXLANTunnelAddr: "10.0.0.1" };
  await applyResource(writer, node("yaml", spec), signal);
  const text = readFileSync(join(path, "a.yaml"), "utf8");
  assert.ok(text.startsWith(first) && text.endsWith(last), text);
  for (const name of ["inline", "json"]) await applyResource(writer, node(name, spec), signal);
  await assert.rejects(applyResource(writer, node("item", spec), signal), { message: /"c\.yaml" also contains/ });
  const { resources, problems } = await loadManifests(path);
  const updated = resources.map(
    ({ resource }) => `${resource.metadata.name}${/10\.0/.test(JSON.stringify(resource)) ? "*" : ""}`,
  );
  assert.deepEqual([updated, problems], [["a", "yaml*", "inline*", "b", "c", "json*", "item", "other"], []]);
});

test("update() preserves status, uid and creationTimestamp and drops server-managed fields", async () => {
  const path = directory({
    "a.json": JSON.stringify({
      ...tier("a", 1),
      metadata: { name: "a", uid: "u", creationTimestamp: "2026-01-01T00:00:00Z" },
      status: { conditions: [] },
    }),
  });
  const writer = createWriter(path);
  const { revision } = (await writer.get(resourceIdOf(tier("a", 1)), signal)) as StoredResource;
  const next = { ...tier("a", 2), metadata: { name: "a", resourceVersion: "77", generation: 3 } };
  await writer.update(next, revision, signal);
  assert.deepEqual(JSON.parse(readFileSync(join(path, "a.json"), "utf8")), {
    apiVersion: V3,
    kind: "Tier",
    metadata: { name: "a", uid: "u", creationTimestamp: "2026-01-01T00:00:00Z" },
    status: { conditions: [] },
    spec: { order: 2 },
  });
});

test("update() reports a conflict after an external edit", async () => {
  const path = directory({ "a.yaml": TIERS[0] ?? "" });
  const writer = createWriter(path);
  const { revision } = (await writer.get(resourceIdOf(tier("a", 1)), signal)) as StoredResource;
  writeFileSync(join(path, "a.yaml"), `${TIERS[0]}spec: {order: 99}\n`);
  await assert.rejects(writer.update(tier("a", 2), revision, signal), { code: "DATASTORE_CONFLICT" });
  assert.equal(readFileSync(join(path, "a.yaml"), "utf8"), `${TIERS[0]}spec: {order: 99}\n`);
  assert.equal((await applyResource(writer, tier("a", 2), signal)).action, "configured");
});

test("get() and list() return built-in resources, and update() writes them to a file", async () => {
  const path = directory();
  const writer = createWriter(path);
  const names = [];
  for await (const page of writer.list({ apiVersion: V3, kind: "Tier" }, signal))
    names.push(...page.map(({ resource }) => resource.metadata.name));
  assert.deepEqual(names, ["default", "kube-admin", "kube-baseline"]);
  assert.deepEqual((await applyResource(writer, tier("default", 1_000_000), signal)).action, "unchanged");
  const { action, stored } = await applyResource(writer, tier("default", 5), signal);
  assert.deepEqual([action, stored.source?.file], ["configured", "tiers/default.yaml"]);
});

test("list() filters by namespace and sorts by namespace and name", async () => {
  const path = directory();
  const writer = createWriter(path);
  await Promise.all(
    [policy("b", 1), policy("a", 1, "z"), policy("a", 1)].map((resource) => writer.create(resource, signal)),
  );
  const namesIn = async (namespace?: string): Promise<string[]> => {
    const request = { apiVersion: V3, kind: "NetworkPolicy", ...(namespace !== undefined && { namespace }) };
    const names: string[] = [];
    for await (const page of writer.list(request, signal))
      names.push(...page.map(({ resource: { metadata } }) => `${metadata.namespace}/${metadata.name}`));
    return names;
  };
  assert.deepEqual([await namesIn(), await namesIn("z")], [["shop/a", "shop/b", "z/a"], ["z/a"]]);
});

test("get() rejects a malformed resource, and delete() removes it", async () => {
  const bad = `apiVersion: v1\nkind: Namespace\nmetadata: {name: x, labels: {a: 1}}\n`;
  const path = directory({ "a.yaml": bad });
  const writer = createWriter(path);
  const id = { apiVersion: "v1", kind: "Namespace", namespace: "", name: "x" };
  await assert.rejects(writer.get(id, signal), { code: "DATASTORE_MALFORMED", message: /a\.yaml:3.*metadata\.labels/ });
  await writer.delete(id, undefined, signal);
  await writer.close();
  assert.deepEqual(readdirSync(path), []);
});

test("a write follows a symlink and preserves the file mode", async () => {
  const path = directory({ "real/.tiers": TIERS[0] ?? "" });
  chmodSync(join(path, "real/.tiers"), 0o640);
  symlinkSync("real/.tiers", join(path, "tiers.yaml"));
  await applyResource(createWriter(path), tier("a", 3), signal);
  assert.ok(lstatSync(join(path, "tiers.yaml")).isSymbolicLink());
  assert.match(readFileSync(join(path, "real/.tiers"), "utf8"), /order: 3/);
  assert.equal(statSync(join(path, "tiers.yaml")).mode & 0o777, 0o640);
});

test("concurrent writes are all applied", async () => {
  const names = Array.from({ length: 40 }, (_, i) => `t${10 + i}`);
  const path = directory(Object.fromEntries(names.map((name) => [`${name}.json`, JSON.stringify(tier(name, 99))])));
  const writer = createWriter(path);
  await Promise.all(names.map((name, i) => applyResource(writer, tier(name, i), signal)));
  const { resources } = await loadManifests(path);
  assert.deepEqual(
    resources.map(({ resource }) => (resource.spec as { order: number }).order),
    names.map((_, i) => i),
  );
});

test("a write that is aborted while queued is not applied", async () => {
  const path = directory();
  const abort = new AbortController();
  const write = createWriter(path).create(tier("a", 1), abort.signal);
  abort.abort(new Error("enough"));
  await assert.rejects(write, /enough/);
  assert.deepEqual(readdirSync(path), []);
});

test("a write fails when the directory is missing or a limit is exceeded", async () => {
  const writer = createWriter(join(root, "nowhere"));
  await assert.rejects(writer.create(tier("a", 1), signal), { code: "DATASTORE_NOT_FOUND" });
  const config = { type: "file", directory: directory({ "a.yaml": TIERS[0] ?? "" }) } as const;
  const full = new FileWriter({ ...config, maxFiles: 1 }, { clock });
  await assert.rejects(full.create(tier("b", 1), signal), { code: "DATASTORE_INVALID", message: /1 files/ });
  const small = new FileWriter({ ...config, maxFileBytes: 100 }, { clock });
  const long = { ...tier("a", 1), metadata: { name: "a", labels: { x: "y".repeat(63) } } };
  await assert.rejects(applyResource(small, long, signal), { code: "DATASTORE_INVALID", message: /100 bytes/ });
});

const errnos = [
  ["EROFS", "DATASTORE_UNAUTHORIZED"],
  ["EACCES", "DATASTORE_UNAUTHORIZED"],
  ["ENOENT", "DATASTORE_NOT_FOUND"],
  ["ENOSPC", "DATASTORE_FAILED"],
] as const;
for (const [errno, code] of errnos) {
  test(`asWriteError() maps ${errno} to ${code}`, () => {
    const error = asWriteError("tiers/a.yaml", Object.assign(new Error("no"), { code: errno }));
    assert.deepEqual([error.code, error.message], [code, 'Cannot write "tiers/a.yaml": no']);
  });
}

const WRITER_SCRIPT = `
  import { systemClock } from "@bulrush/base";
  import { FileWriter } from ${JSON.stringify(join(import.meta.dirname, "file-writer.ts"))};
  import { applyResource } from ${JSON.stringify(join(import.meta.dirname, "../../api/apply.ts"))};
  const [directory, from, count] = process.argv.slice(1);
  const { signal } = new AbortController();
  const writer = new FileWriter({ type: "file", directory }, { clock: systemClock({ keepAlive: true }) });
  for (let i = 0; i < Number(count); i++) {
    const metadata = { name: "t" + (Number(from) + (i % 10)) };
    await applyResource(writer, { apiVersion: "${V3}", kind: "Tier", metadata, spec: { order: i } }, signal);
  }
`;

function processArguments(path: string, from: number, count: number): string[] {
  return ["--conditions=bulrush-source", "--input-type=module", "-e", WRITER_SCRIPT, path, String(from), String(count)];
}

function runProcess(path: string, from: number, count: number): Promise<unknown> {
  return promisify(execFile)(process.execPath, processArguments(path, from, count), { cwd: import.meta.dirname });
}

test("several processes write one directory without losing a write", { timeout: 300_000 }, async () => {
  const names = Array.from({ length: 30 }, (_, i) => `t${10 + i}`);
  const path = directory(Object.fromEntries(names.map((name) => [`${name}.json`, JSON.stringify(tier(name, 99))])));
  await Promise.all([10, 20, 30].map((from) => runProcess(path, from, 10)));
  const { resources } = await loadManifests(path);
  assert.deepEqual(
    resources.map(({ resource }) => (resource.spec as { order: number }).order),
    names.map((_, i) => i % 10),
  );
  assert.equal(readdirSync(path).length, names.length);
});

test("a killed writer leaves no partial manifests, and the next writer recovers", { timeout: 300_000 }, async () => {
  const path = directory({ "tiers.yaml": TIERS.join("---\n") });
  const child = spawn(process.execPath, processArguments(path, 0, 1_000_000), { cwd: import.meta.dirname });
  const ended = once(child, "exit");
  const contents = (): string =>
    readdirSync(path)
      .map((name) => `${name} ${statSync(join(path, name), { throwIfNoEntry: false })?.mtimeMs ?? 0}`)
      .join();
  const before = contents();
  // Kill the writer at an arbitrary point after it has started writing.
  while (contents() === before && child.exitCode === null) await new Promise((resolve) => setImmediate(resolve));
  child.kill("SIGKILL");
  await ended;
  const { resources, problems } = await loadManifests(path);
  assert.deepEqual([problems, resources.length >= 3], [[], true]);
  const writer = createWriter(path);
  assert.equal((await applyResource(writer, tier("after", 1), signal)).action, "created");
  await writer.close();
  assert.ok(!readdirSync(path).includes(LOCK_NAME));
});

test("delete() refuses a resource whose second definition would take effect", { timeout: 60_000 }, async () => {
  const path = directory({ "a.json": JSON.stringify(policy("web", 1)), "b.json": JSON.stringify(policy("web", 2)) });
  await assert.rejects(
    createWriter(path).delete(resourceIdOf(policy("web", 1)), undefined, signal),
    /"b\.json" defines it too/,
  );
  assert.deepEqual(
    readdirSync(path).filter((name) => name.endsWith(".json")),
    ["a.json", "b.json"],
  );
});
