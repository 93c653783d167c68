import assert from "node:assert/strict";
import { test } from "node:test";
import { formatPath, isBlocking } from "../issue.ts";
import { made, named } from "../testing/resources.ts";
import { validateEnvelope, validateResource } from "./validate-resource.ts";

const withRule = (rule: object) => made("NetworkPolicy", { ingress: [{ action: "Deny", ...rule }] });

function blockingPaths(resource: unknown): string[] {
  return validateResource(resource)
    .filter(isBlocking)
    .map(({ path }) => formatPath(path));
}

const ENFORCEABLE = {
  "host bits": withRule({ source: { nets: ["10.0.0.1/8"] } }),
  "mixed address families": withRule({ source: { nets: ["10.0.0.0/8", "fd00::/8"] } }),
  "a quoted protocol number": withRule({ protocol: "6" }),
  "a selector next to a service": withRule({ source: { services: { name: "web" }, selector: "all()" } }),
  "a malformed label key": named("NetworkPolicy", "a", { labels: { "not a key": "x" } }),
  "an unknown pool field": made("IPPool", { cidr: "10.0.0.0/16", awsSubnetID: "x" }),
  "an unknown BGP bind mode": made("BGPConfiguration", { bindMode: "Other" }),
  "an invalid agent setting": made("FelixConfiguration", { interfacePrefix: "eni,veth*" }),
};

for (const [title, resource] of Object.entries(ENFORCEABLE)) {
  test(`reports ${title} as an enforceable error`, () => {
    assert.deepEqual(
      validateResource(resource).map(({ severity, enforceable }) => [severity, enforceable]),
      [["error", true]],
    );
  });
}

test("an enforceable error does not hide a blocking one", () => {
  assert.deepEqual(blockingPaths(withRule({ source: { notNets: ["10.0.0.1/0"] } })), [
    "spec.ingress[0].source.notNets[0]",
  ]);
  assert.deepEqual(blockingPaths(made("BGPPeer", { ttlSecurity: "x", node: "n", nodeSelector: "all()" })), [
    "spec.nodeSelector",
  ]);
});

test("a list or Map in place of an object blocks", () => {
  for (const source of [[], new Map()])
    assert.deepEqual(blockingPaths(withRule({ source })), ["spec.ingress[0].source"]);
});

test("reports every unknown field, also next to a type error", () => {
  assert.deepEqual(blockingPaths(made("NetworkPolicy", { order: "1", a: 1, b: 2 })), [
    "spec.order",
    "spec.a",
    "spec.b",
  ]);
});

test("checks keys that Object.prototype also has", () => {
  for (const key of ["constructor", "prototype", "__proto__"]) {
    const policy = made("KubernetesNetworkPolicy", { podSelector: { matchLabels: { [key]: "' || all() || '" } } });
    assert.deepEqual(blockingPaths(policy), [`spec.podSelector.matchLabels.${key}`]);
    assert.deepEqual(blockingPaths(withRule({ [key]: 1 })), [`spec.ingress[0].${key}`]);
  }
});

test("an action or type in another case is only a warning", () => {
  const resources = [
    withRule({ action: "allow" }),
    made("GlobalNetworkPolicy", { types: ["INGRESS"] }),
    made("Profile", { egress: [{ action: "deny" }] }),
  ];
  for (const resource of resources)
    assert.deepEqual(
      validateResource(resource).map(({ severity, code }) => [severity, code]),
      [["warning", "word-in-other-case"]],
    );
});

test("validateEnvelope() ignores the spec and only warns about another project's kind", () => {
  assert.deepEqual(validateEnvelope(made("NetworkPolicy", 5)), []);
  assert.equal(validateEnvelope(named("NetworkPolicy", "a/b"))[0]?.severity, "error");
  assert.equal(validateEnvelope({ apiVersion: "apps/v1", kind: "Deployment" })[0]?.severity, "warning");
});
