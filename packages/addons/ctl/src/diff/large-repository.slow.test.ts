/** Checks that the answer of `diff` does not depend on unrelated parts of a repository. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { type CliResult, runCli } from "../testing/run-cli.ts";

type Files = Readonly<Record<string, object | undefined>>;

/** Writes the files, and a number of unrelated kustomizations. */
function write(files: Files, unrelated: number): string {
  const root = tempDirectory();
  for (const [name, value] of Object.entries(files))
    if (value) writeFileSync(join(root, `${name}.json`), JSON.stringify(value));
  for (let i = 0; i < unrelated; i++) {
    mkdirSync(join(root, `k${i}`));
    writeFileSync(join(root, `k${i}/kustomization.yaml`), "resources: []");
  }
  return root;
}

function object(apiVersion: string, kind: string, id: string, spec?: object): object {
  const [name, namespace] = id.split("/").reverse();
  return { apiVersion, kind, metadata: { name, namespace }, spec };
}

const policy = (id: string, spec: object): object =>
  object("networking.k8s.io/v1", "NetworkPolicy", id, { podSelector: {}, ...spec });
const web = (labels: object): object =>
  object("apps/v1", "Deployment", "shop/web", {
    selector: { matchLabels: { app: "web" } },
    template: { metadata: { labels: { app: "web", ...labels } }, spec: {} },
  });
const namespace = (annotations: object = {}): object => ({
  apiVersion: "v1",
  kind: "Namespace",
  metadata: { name: "old", annotations },
});
const toPay = { to: [{ namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "pay" } } }] };
const egress = (...rules: object[]): object => policy("shop/out", { policyTypes: ["Egress"], egress: rules });
const admit = (matchLabels: object): object =>
  policy("pay/in", { ingress: [{ from: [{ namespaceSelector: {}, podSelector: { matchLabels } }] }] });
const DELETED = { ns: undefined, deny: undefined };

const CASES: readonly (readonly [title: string, before: Files, change: Files, code: number, output: RegExp])[] = [
  ["a label that nothing selects", { in: admit({ tier: "a" }) }, { web: web({ version: "2" }) }, 0, /\(0 flows/],
  [
    "a client whose own policy denies egress",
    { out: egress(), in: policy("pay/in", {}) },
    {
      in: policy("pay/in", {
        ingress: [{ from: [{ namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "shop" } } }] }],
      }),
    },
    0,
    /^no flow changes/,
  ],
  ["a label that another namespace selects", { in: admit({ tier: "a" }) }, { web: web({ tier: "a" }) }, 1, /pay\/in/],
  [
    "a label that a Service selects",
    { service: object("v1", "Service", "shop/s", { selector: { tier: "a" }, ports: [{ port: 80 }] }) },
    { web: web({ tier: "a" }) },
    1,
    /service:shop\/s/,
  ],
  [
    "egress to a namespace of which only the policy that denies names the source",
    { out: egress(), deny: policy("pay/shop", {}), all: policy("pay/all", { ingress: [{}] }) },
    { out: egress(toPay) },
    1,
    /deny -> allow/,
  ],
  [
    "egress to a namespace that overrides a global denial",
    {
      out: egress(),
      deny: object("projectcalico.org/v3", "GlobalNetworkPolicy", "deny", { order: 2000, types: ["Ingress"] }),
      all: policy("pay/all", { ingress: [{}] }),
    },
    { out: egress(toPay) },
    1,
    /deny -> allow/,
  ],
  ["a deleted Namespace", { ns: namespace(), deny: policy("old/deny", {}) }, DELETED, 1, /\n0 opened[^]*namespace old/],
  [
    "a deleted Namespace that Flux keeps",
    { ns: namespace({ "kustomize.toolkit.fluxcd.io/prune": "disabled" }), deny: policy("old/deny", {}) },
    DELETED,
    1,
    /deny -> allow/,
  ],
  [
    "a deleted Namespace without any connection",
    { ns: namespace(), deny: policy("old/deny", { policyTypes: ["Ingress", "Egress"] }) },
    DELETED,
    1,
    /old/,
  ],
];

for (const [title, files, change, code, output] of CASES)
  test(`in a large repository, diff exits with ${code} for ${title}`, async () => {
    const before = { web: web({}), ...files };
    const diff = (unrelated: number): Promise<CliResult> => {
      const argv = [
        "diff",
        "--against",
        write(before, unrelated),
        "--prune",
        "-f",
        write({ ...before, ...change }, unrelated),
      ];
      return runCli(argv, "", { PATH: "/nonexistent" });
    };
    const small = await diff(0);
    const large = await diff(41);
    assert.match(large.out, output);
    assert.equal(large.out.replace(/^not rendered.*\n/m, ""), small.out);
    assert.equal(large.code, code);
  });

test("an untouched part that renders on neither side is a note, and incomplete with --strict", async () => {
  const [before = "", after = ""] = ["a", "b"].map((name) => write({ deny: policy(`shop/${name}`, {}) }, 1));
  for (const root of [before, after]) {
    writeFileSync(join(root, "k0/kustomization.yaml"), "resources: [absent.yaml, p.json]");
    writeFileSync(join(root, "k0/p.json"), JSON.stringify(policy("pay/deny", {})));
  }
  const argv = ["diff", "--against", before, "--prune", "-f", after];
  const usual = await runCli(argv);
  const strict = await runCli([...argv, "--strict"]);
  assert.match(usual.out, /^not rendered: .*k0.*absent\.yaml/m);
  assert.match(strict.out, /^incomplete: .*k0/m);
  assert.deepEqual([usual.code, strict.code], [0, 2]);
});
