import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { testFlow, testPeer, testRecord } from "@bulrush/proto/testing";
import { COMMANDS } from "../commands/table.ts";
import { runCli } from "../testing/run-cli.ts";

const root = mkdtempSync(join(tmpdir(), "bulrush-loader-"));
after(() => rmSync(root, { recursive: true }));

function file(name: string, text: string): string {
  writeFileSync(join(root, name), text);
  return join(root, name);
}

const policy = (name: string, ingress: string): string =>
  `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: ${name}}, spec: {podSelector: {}, ingress: ${ingress}}}\n---\n`;
const pod = (name: string, address: string): string =>
  `{apiVersion: v1, kind: Pod, metadata: {name: ${name}}, spec: {nodeName: node, containers: [{name: c}]}, status: {podIP: ${address}}}\n---\n`;
const VALID = pod("a", "10.0.0.1") + pod("b", "10.0.0.2") + policy("open", "[{}]");
const valid = file("valid.yaml", VALID);
const FLOW = { from: "default/a", to: "default/b", protocol: "tcp", port: 80 };
const tests = file("tests.json", JSON.stringify({ tests: [{ ...FLOW, expect: "allow" }] }));
const recorded = testFlow(testPeer("default/a"), { kind: "external", name: "192.0.2.1", address: "192.0.2.1" });
const record = file("record.json", JSON.stringify(testRecord([recorded])));

/** The -f paths of each unusable input, and what the error must name. */
const UNUSABLE: Readonly<Record<string, readonly [paths: readonly string[], message: RegExp]>> = {
  "an unparsable document": [[file("syntax.yaml", VALID + policy("x", "[{}"))], /syntax\.yaml/],
  "a document without a name": [[file("nameless.yaml", `${VALID}{apiVersion: v1, kind: Pod}`)], /nameless\.yaml/],
  "an invalid resource": [[file("invalid.yaml", VALID + policy("x", "[{ports: [{port: 70000}]}]"))], /invalid\.yaml/],
  "a missing path": [[valid, join(root, "missing.yaml")], /missing\.yaml/],
  "an empty file": [[file("empty.yaml", "# Nothing\n")], /Nothing to/],
  "empty standard input": [["-"], /Nothing to/],
};

/** The other arguments of every command that takes -f, and its exit code for unusable input. */
const TAKES_FILES: Readonly<Record<string, { readonly args?: readonly string[]; readonly code?: number }>> = {
  validate: {},
  explain: { args: ["--from", FLOW.from, "--to", FLOW.to, "--port", "80"] },
  test: { args: [tests], code: 2 },
  connectivity: {},
  rules: {},
  suggest: { args: ["--flows", record] },
  apply: {},
  confirm: {},
  rollback: {},
  delete: {},
  wait: { args: ["--admin", "http://127.0.0.1:1", "--timeout", "0"] },
  preflight: {},
  convert: {},
  calc: { args: ["--hostname", "node"] },
  render: { args: ["--hostname", "node"] },
};
/** `diff` tolerates an unreadable file that did not change. `cleanup-nodes` reads one DaemonSet. */
const OWN_RULES = ["diff", "cleanup-nodes"];

test("every command that takes -f is tested with unusable input", async () => {
  const names = [];
  for (const { name, load } of COMMANDS)
    if ((await load()).options.some((option) => option.name === "file")) names.push(name);
  assert.deepEqual(names.sort(), [...Object.keys(TAKES_FILES), ...OWN_RULES].sort());
});

for (const [name, { args = [], code = 1 }] of Object.entries(TAKES_FILES))
  test(`${name} fails on input that it cannot use, and changes nothing`, async () => {
    const parent = COMMANDS.some((entry) => entry.name === name && entry.menu === "debug") ? ["debug"] : [];
    const store = join(root, name);
    mkdirSync(store);
    const env = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: store };
    const run = (paths: readonly string[]) =>
      runCli([...parent, name, ...args, ...paths.flatMap((path) => ["-f", path])], "", env);
    const stored = (): string[] => readdirSync(store, { recursive: true, encoding: "utf8" }).sort();
    const needsOnlyNames = ["delete", "confirm", "rollback"].includes(name);
    if (needsOnlyNames) assert.equal((await runCli(["apply", "-f", valid], "", env)).code, 0);
    const before = stored();
    for (const [input, [paths, message]] of Object.entries(UNUSABLE)) {
      // Deleting an invalid policy by its manifest is a remedy, and needs only the name.
      if (needsOnlyNames && input === "an invalid resource") continue;
      const result = await run(paths);
      assert.equal(result.code, name === "wait" && input.includes("empty") ? 2 : code, `${input}: ${result.err}`);
      assert.match(result.err + result.out, message, input);
      assert.doesNotMatch(result.err, /127\.0\.0\.1/, input);
      assert.deepEqual(stored(), before, input);
    }
    const control = await run([valid]);
    if (name === "wait") assert.match(control.err, /127\.0\.0\.1/);
    else assert.equal(control.code, 0, control.err);
  });

test("explain --flows fails if a line cannot be evaluated, and still answers the others", async () => {
  const explain = (...lines: string[]) => runCli(["explain", "-f", valid, "--flows", "-"], lines.join("\n"));
  const good = JSON.stringify(FLOW);
  assert.equal((await explain(good)).code, 0);
  for (const bad of ["{", JSON.stringify({ ...FLOW, to: "default/unknown" })]) {
    const { code, out, err } = await explain(bad, good);
    assert.equal(code, 1);
    assert.match(out, /^\{.*"error".*\n\{.*"verdict":"allow".*\n$/);
    assert.match(err, /1 of 2 flows could not be evaluated/);
  }
});
