/** Tests the cases in which Bulrush could allow traffic that Calico denies. Expected verdicts are those of Felix. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { readYamlDocuments } from "@bulrush/kube/yaml";
import { isObject } from "@bulrush/model";
import { gnp, V3 } from "@bulrush/analysis/testing";
import { runCli, TESTDATA } from "../testing/run-cli.ts";

const CASES = `${TESTDATA}/compatibility`;
const CRD = "crd.projectcalico.org/v1";

const list = (...items: object[]): string => JSON.stringify({ apiVersion: "v1", kind: "List", items });

const CLUSTER = [
  { apiVersion: "v1", kind: "Namespace", metadata: { name: "x" } },
  {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "a", namespace: "x" },
    spec: { nodeName: "n", containers: [{ name: "c", ports: [{ name: "web", containerPort: 80 }] }] },
    status: { podIP: "10.0.0.1" },
  },
];

async function verdictOf(manifests: string, from: string, to: string): Promise<string> {
  const argv = ["explain", "-f", "-", "--from", from, "--to", to, "-p", "80", "-o", "json"];
  return (JSON.parse((await runCli(argv, manifests)).out) as { verdict: string }).verdict;
}

test("a CRD object without types denies egress, and the same v3 manifest does not", async () => {
  const text = `${readFileSync(`${CASES}/no-types.yaml`, "utf8")}---\n${list(...CLUSTER)}`;
  assert.equal(await verdictOf(text, "x/a", "192.0.2.1"), "deny");
  assert.equal(await verdictOf(text, "192.0.2.1", "x/a"), "allow");
  assert.equal(await verdictOf(text.replace(CRD, V3), "x/a", "192.0.2.1"), "allow");
});

const egress = [{ action: "Allow" }];
const BOTH = ["ingress", "egress"];
const typeCases: readonly [kind: string, spec: object | undefined, types: readonly string[]][] = [
  ["NetworkPolicy", { egress }, BOTH],
  ["NetworkPolicy", { types: [] }, BOTH],
  ["NetworkPolicy", { types: null }, BOTH],
  ["NetworkPolicy", undefined, BOTH],
  ["NetworkPolicy", { types: ["Egress"] }, ["egress"]],
  ["StagedNetworkPolicy", { egress }, BOTH],
  ["StagedGlobalNetworkPolicy", { egress }, BOTH],
  ["GlobalNetworkPolicy", { doNotTrack: true, applyOnForward: true }, BOTH],
  ["GlobalNetworkPolicy", { preDNAT: true, applyOnForward: true }, ["ingress"]],
];
for (const [kind, spec, types] of typeCases) {
  test(`a stored ${kind} with the spec ${JSON.stringify(spec)} is valid and applies to ${types.join(" and ")}`, async () => {
    const text = list({ apiVersion: CRD, kind, metadata: { name: "p" }, spec });
    assert.equal((await runCli(["validate", "-f", "-"], text)).code, 0);
    assert.ok((await runCli(["convert", "-f", "-"], text)).out.includes(`"types":${JSON.stringify(types)}`));
  });
}

for (const [file, warning] of [
  ["http-rule.yaml", /t\/get-only: spec\.ingress\[0\]\.http: HTTP conditions are ignored.*\[ignored-http-match\]/],
  ["cnp-network-set.yaml", /from\[0\]\.namespaces: .* NetworkSet y\/outside \[peer-omits-network-set\]/],
  ["missing-tier.yaml", /Tier "absent" .* is still enforced, after all other tiers.*\[missing-tier\]/],
] as const) {
  test(`validate warns about ${file}, also if another -f follows`, async () => {
    const { code, err } = await runCli(["validate", "-f", `${CASES}/${file}`, "-f", "-"], list());
    assert.equal(code, 0);
    assert.match(err, warning);
  });
}

test("a policy in a missing tier is enforced, as its warning says", async () => {
  const text = readFileSync(`${CASES}/missing-tier.yaml`, "utf8");
  assert.equal(await verdictOf(text, "default/web", "default/db"), "deny");
  const onlyUdp = text.replace("{action: Deny}", "{action: Allow, protocol: UDP}");
  assert.equal(await verdictOf(onlyUdp, "default/web", "default/db"), "deny");
});

/** Returns the dotted paths of a schema's leaf fields. Lists are leaves. */
function leavesOf(schema: unknown, path = ""): string[] {
  const properties = isObject(schema) ? schema["properties"] : undefined;
  if (!isObject(properties)) return [path];
  return Object.entries(properties).flatMap(([name, field]) => leavesOf(field, path ? `${path}.${name}` : name));
}

test("every field of a rule either changes the ruleset or causes a warning", async () => {
  const side = {
    nets: ["10.1.0.0/16"],
    notNets: ["10.1.0.0/16"],
    selector: "has(a)",
    notSelector: "has(a)",
    namespaceSelector: "has(a)",
    ports: [80],
    notPorts: [80],
    "services.name": "other",
    "services.namespace": "other",
    "serviceAccounts.names": ["a"],
    "serviceAccounts.selector": "has(a)",
  };
  const samples: Record<string, unknown> = {
    action: "Deny",
    ipVersion: 6,
    protocol: "UDP",
    notProtocol: "UDP",
    ...Object.fromEntries(
      ["icmp", "notICMP"].flatMap((name) => [
        [`${name}.type`, 3],
        [`${name}.code`, 1],
      ]),
    ),
    ...Object.fromEntries(
      Object.entries(side).flatMap(([name, value]) => [
        [`source.${name}`, value],
        [`destination.${name}`, value],
      ]),
    ),
    "destination.domains": ["example.com"],
    "http.methods": ["GET"],
    "http.paths": [{ exact: "/" }],
  };
  const crd = new URL("../../../../deploy/crds/projectcalico.org/globalnetworkpolicies.yaml", import.meta.url);
  const ruleSchema = "0.value.spec.versions.0.schema.openAPIV3Schema.properties.spec.properties.ingress.items"
    .split(".")
    .reduce<unknown>(
      (node, key) => (node as Record<string, unknown>)[key],
      readYamlDocuments(readFileSync(crd, "utf8")),
    );
  // Annotations are not conditions, and a source never has domains.
  const others = ["metadata.annotations", "source.domains"];
  assert.deepEqual(new Set(leavesOf(ruleSchema)), new Set([...Object.keys(samples), ...others]));

  for (const [path, value] of Object.entries(samples)) {
    const [first = "", second] = path.split(".");
    const base: Record<string, unknown> = { action: "Allow", protocol: "TCP" };
    if (/icmp/i.test(first)) Object.assign(base, { protocol: "ICMP", [first]: { type: 8 } });
    if (second === "services") base[first] = { services: { name: "s", namespace: "x" } };
    const edited = structuredClone(base);
    const keys = path.split(".");
    const parent = keys.slice(0, -1).reduce((object, key) => (object[key] ??= {}) as typeof object, edited);
    parent[keys.at(-1) ?? ""] = value;
    const manifests = (rule: object): string =>
      list(...CLUSTER, gnp("p", { [first === "destination" ? "egress" : "ingress"]: [rule] }));
    const render = async (rule: object): Promise<string> =>
      (await runCli(["render", "-f", "-", "--hostname", "n"], manifests(rule))).out.replaceAll(/ comment ".*"/g, "");
    const { code, err } = await runCli(["validate", "-f", "-"], manifests(edited));
    assert.equal(code, 0, err);
    assert.equal((await render(base)) === (await render(edited)), err.includes("[ignored-"), path);
  }
});
