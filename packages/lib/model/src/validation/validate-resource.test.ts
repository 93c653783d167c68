import assert from "node:assert/strict";
import { test } from "node:test";
import { formatPath, isBlocking } from "../issue.ts";
import { buildResource, buildNamed } from "../testing/resources.ts";
import { validateEnvelope, validateResource } from "./validate-resource.ts";

const withRule = (rule: object) => buildResource("NetworkPolicy", { ingress: [{ action: "Deny", ...rule }] });

function blockingPaths(resource: unknown): string[] {
  return validateResource(resource)
    .filter(isBlocking)
    .map(({ path }) => formatPath(path));
}

const ENFORCEABLE = {
  "host bits": withRule({ source: { nets: ["10.0.0.1/8"] } }),
  "mixed address families": withRule({ source: { nets: ["10.0.0.0/8", "fd00::/8"] } }),
  "a selector next to a service": withRule({ source: { services: { name: "web" }, selector: "all()" } }),
  "a malformed label key": buildNamed("NetworkPolicy", "a", { labels: { "not a key": "x" } }),
  "an unknown pool field": buildResource("IPPool", { cidr: "10.0.0.0/16", awsSubnetID: "x" }),
  "an unknown BGP bind mode": buildResource("BGPConfiguration", { bindMode: "Other" }),
  "an invalid agent setting": buildResource("FelixConfiguration", { interfacePrefix: "eni,veth*" }),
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
  const spec = { listenPort: "x", serviceClusterIPs: [{ cidr: "x" }] };
  assert.deepEqual(blockingPaths(buildResource("BGPConfiguration", spec)), ["spec.serviceClusterIPs[0].cidr"]);
});

test("reports a list or Map in place of an object as a blocking error", () => {
  for (const source of [[], new Map()])
    assert.deepEqual(blockingPaths(withRule({ source })), ["spec.ingress[0].source"]);
});

test("reports every unknown field, even alongside a type error", () => {
  assert.deepEqual(blockingPaths(buildResource("NetworkPolicy", { order: "1", a: 1, b: 2 })), [
    "spec.order",
    "spec.a",
    "spec.b",
  ]);
});

test("checks keys that Object.prototype also has", () => {
  for (const key of ["constructor", "prototype", "__proto__"]) {
    const policy = buildResource("KubernetesNetworkPolicy", {
      podSelector: { matchLabels: { [key]: "' || all() || '" } },
    });
    assert.deepEqual(blockingPaths(policy), [`spec.podSelector.matchLabels.${key}`]);
    assert.deepEqual(blockingPaths(withRule({ [key]: 1 })), [`spec.ingress[0].${key}`]);
  }
});

test("only warns about incorrect capitalization of an action or policy type", () => {
  const resources = [
    withRule({ action: "allow" }),
    buildResource("GlobalNetworkPolicy", { types: ["INGRESS"] }),
    buildResource("Profile", { egress: [{ action: "deny" }] }),
  ];
  for (const resource of resources)
    assert.deepEqual(
      validateResource(resource).map(({ severity, code }) => [severity, code]),
      [["warning", "incorrect-case"]],
    );
});

test("validateEnvelope() ignores the spec and only warns about another project's kind", () => {
  assert.deepEqual(validateEnvelope(buildResource("NetworkPolicy", 5)), []);
  assert.equal(validateEnvelope(buildNamed("NetworkPolicy", "a/b"))[0]?.severity, "error");
  assert.equal(validateEnvelope({ apiVersion: "apps/v1", kind: "Deployment" })[0]?.severity, "warning");
});
