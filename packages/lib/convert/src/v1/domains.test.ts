import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CALICO_V3,
  type NetworkSet,
  type Policy,
  type Resource,
  ROLLBACK_ANNOTATIONS,
  validateV1,
} from "@bulrush/model";
import { DEFAULT_BUDGET } from "../budget/budget.ts";
import { convertResources } from "../store/convert-resources.ts";

function calico(kind: string, spec: object, name = "it"): Resource {
  return {
    apiVersion: CALICO_V3,
    kind,
    metadata: { name, ...(!kind.includes("Global") && { namespace: "shop" }) },
    spec,
  };
}

function convert(resources: Resource[], budget = DEFAULT_BUDGET) {
  const { updates, problems, ledger } = convertResources(resources, { budget });
  for (const { key, value } of updates) assert.deepEqual(validateV1(key, value), []);
  const valuesOf = (type: string) => updates.filter(({ key }) => key.type === type).map(({ value }) => value);
  return { policies: valuesOf("Policy") as Policy[], sets: valuesOf("NetworkSet") as NetworkSet[], problems, ledger };
}

const domains = ["example.com"];
const VALID = { action: "Allow", protocol: "UDP" };
const CONVERTED = { action: "allow", protocol: "udp" };

test("converts the names of rules and network sets to their canonical form", () => {
  const written = ["API.*.Example.com.", "api.*.example.com", "example.org"];
  const canonical = ["api.*.example.com", "example.org"];
  for (const kind of ["NetworkPolicy", "GlobalNetworkPolicy", "StagedNetworkPolicy", "StagedGlobalNetworkPolicy"]) {
    const { policies } = convert([calico(kind, { egress: [{ action: "Allow", destination: { domains: written } }] })]);
    assert.deepEqual(policies[0]?.outbound_rules, [{ action: "allow", dst_domains: canonical }]);
  }
  for (const kind of ["NetworkSet", "GlobalNetworkSet"])
    assert.deepEqual(
      convert([calico(kind, { allowedEgressDomains: written })]).sets[0]?.allowedEgressDomains,
      canonical,
    );
});

test("the previous version of an unconfirmed change keeps its names", () => {
  const spec = (name: string) => ({ egress: [{ action: "Allow", destination: { domains: [name] } }] });
  const policy = calico("NetworkPolicy", spec("new.test"));
  const annotations = {
    [ROLLBACK_ANNOTATIONS.deadline]: "2030-01-01T00:00:00Z",
    [ROLLBACK_ANNOTATIONS.previous]: JSON.stringify(spec("old.*.test")),
  };
  const { policies } = convert([{ ...policy, metadata: { ...policy.metadata, annotations } }]);
  assert.deepEqual(policies[0]?.rollback?.previous?.outbound_rules[0]?.dst_domains, ["old.*.test"]);
});

test("drops only the allow rule that misuses domains", () => {
  const invalid = [
    { destination: { domains: [] } },
    { destination: { domains: ["*"] } },
    { destination: { domains, selector: "all()" } },
    { destination: { domains, notSelector: "has(a)" } },
    { source: { domains } },
  ];
  for (const rule of invalid) {
    const { policies, problems } = convert([
      calico("NetworkPolicy", { egress: [{ action: "Allow", ...rule }, VALID] }),
    ]);
    assert.deepEqual([policies[0]?.outbound_rules, problems.length], [[CONVERTED], 1], JSON.stringify(rule));
  }
  const egress = [{ action: "Allow", destination: { domains } }, VALID];
  const { policies } = convert([calico("GlobalNetworkPolicy", { doNotTrack: true, applyOnForward: true, egress })]);
  assert.partialDeepStrictEqual(policies, [{ untracked: true }]);
  assert.deepEqual(policies[0]?.outbound_rules, [CONVERTED]);
});

test("a Deny or Pass rule with domains denies every destination on its ports", () => {
  for (const action of ["Deny", "Pass"]) {
    const egress = [{ action, protocol: "TCP", destination: { domains, ports: [443] } }];
    const { policies } = convert([calico("NetworkPolicy", { egress })]);
    assert.deepEqual(policies[0]?.outbound_rules, [{ action: "deny", protocol: "tcp", dst_ports: [443] }]);
  }
});

test("an invalid network set keeps its valid names, and gains none from spec.domains", () => {
  const spec = { nets: ["192.0.2.0/24"], allowedEgressDomains: ["*", "example.com"], domains: ["example.org"] };
  const { sets, problems } = convert([calico("NetworkSet", spec)]);
  assert.deepEqual([sets[0]?.nets, sets[0]?.allowedEgressDomains], [spec.nets, ["example.com"]]);
  assert.match(problems.map(({ message }) => message).join(), /Unknown field;.* allowedEgressDomains/);
});

test("charges a rule for each name and a set for each list, and leaves an over-budget object without names", () => {
  const allowedEgressDomains = ["a.test", "b.test", "c.*.test", "d.test"];
  const byName = { action: "Allow", destination: { domains: ["a.test", "*.test"] } };
  const byLabel = { action: "Allow", destination: { selector: "all()" } };
  const resources = [
    calico("NetworkPolicy", { egress: [byName, byName, byLabel] }),
    calico("NetworkSet", { allowedEgressDomains }),
  ];
  const { ledger } = convert(resources);
  assert.partialDeepStrictEqual(ledger.usageOf("shop"), { rules: 9, sets: 2 });
  assert.equal(ledger.setSelectorsOf("shop"), 1);
  ledger.delete({ kind: "NetworkPolicy", namespace: "shop", name: "it" });
  assert.equal(ledger.setSelectorsOf("shop"), 0);
  const over = convert(resources, { ...DEFAULT_BUDGET, rules: 3 });
  assert.deepEqual([over.policies[0]?.outbound_rules, over.sets[0]?.allowedEgressDomains], [[], undefined]);
});
