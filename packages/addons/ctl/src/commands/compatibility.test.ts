/** Tests the cases in which Bulrush could allow traffic that Calico denies. Expected verdicts are those of Felix. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { V3 } from "@bulrush/analysis/testing";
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
    assert.ok((await runCli(["debug", "convert", "-f", "-"], text)).out.includes(`"types":${JSON.stringify(types)}`));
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
