import assert from "node:assert/strict";
import { test } from "node:test";
import { formatKey, parseKey } from "@bulrush/model";
import fc from "fast-check";
import { parseProfileName } from "./profile.ts";
import { formatWorkloadName, parseWorkloadName, workloadInterfaceName } from "./workload-name.ts";

test("workloadInterfaceName() appends a hash of the namespace and pod name to the first prefix", () => {
  assert.equal(workloadInterfaceName("default", "podA"), "cali7f94ce7c295");
  assert.equal(workloadInterfaceName("namespace", "podname", "eni,veth,foo"), "eni82111e10a96");
});

test("formatWorkloadName() doubles the dashes of each part", () => {
  const pod = { node: "node-1", orchestrator: "k8s", workload: "pod-name", endpoint: "eth0" };
  assert.equal(formatWorkloadName(pod), "node--1-k8s-pod--name-eth0");
  const other = { node: "node-1", orchestrator: "foo", workload: "foo-foo", endpoint: "abcdefgh" };
  assert.equal(formatWorkloadName(other), "node--1-foo-foo--foo-abcdefgh");
});

test("formatWorkloadName() reports which part is invalid", () => {
  const name = { node: "node-1", orchestrator: "k8s", workload: "", endpoint: "eth0" };
  assert.throws(() => formatWorkloadName(name), /The pod of a workload endpoint/);
  assert.throws(() => formatWorkloadName({ ...name, workload: "-x" }), /The pod/);
});

test("parseWorkloadName() requires four parts", () => {
  const parts = { node: "node", orchestrator: "k8s", workload: "pod-name", endpoint: "" };
  assert.deepEqual(parseWorkloadName("node-k8s-pod--name-"), parts);
  assert.equal(parseWorkloadName(""), undefined);
  assert.equal(parseWorkloadName("a-b-c-d-e"), undefined);
});

test("workload names round-trip through formatWorkloadName() and parseWorkloadName()", () => {
  const part = fc.stringMatching(/^[a-z0-9](?:[-a-z0-9.]{0,10}[a-z0-9])?$/);
  fc.assert(
    fc.property(fc.tuple(part, part, part, part), ([node, orchestrator, workload, endpoint]) => {
      const name = { node, orchestrator, workload, endpoint };
      assert.deepEqual(parseWorkloadName(formatWorkloadName(name)), name);
    }),
  );
});

test("parseProfileName() distinguishes namespaces from service accounts", () => {
  assert.deepEqual(parseProfileName("kns.default"), { namespace: "default" });
  assert.deepEqual(parseProfileName("ksa.default.test.foo"), { namespace: "default", serviceAccount: "test.foo" });
  assert.equal(parseProfileName("other"), undefined);
});

test("parseKey() parses pool and policy paths", () => {
  assert.deepEqual(parseKey("/calico/v1/ipam/v4/pool/10.0.0.0-8"), { type: "IPPool", cidr: "10.0.0.0/8" });
  assert.equal(parseKey("/calico/v1/ipam/v4/pool/577559"), undefined);
  const global = { type: "Policy", kind: "GlobalNetworkPolicy", namespace: "", name: "g" } as const;
  assert.deepEqual(parseKey("/calico/v1/policy/GlobalNetworkPolicy//g"), global);
  assert.equal(formatKey(global), "/calico/v1/policy/GlobalNetworkPolicy//g");
  assert.equal(parseKey("/calico/v1/policy/NetworkPolicy//g"), undefined);
});
