import assert from "node:assert/strict";
import { test } from "node:test";
import { formatKey, parseKey } from "@bulrush/model";
import fc from "fast-check";
import { parseProfileName } from "./profile.ts";
import { formatWorkloadName, parseWorkloadName, workloadInterfaceName } from "./workload-name.ts";

test("workloadInterfaceName() appends a hash of the namespace and pod name to the first prefix", () => {
  assert.equal(workloadInterfaceName("default", "cart-0"), "cali05642a27821");
  assert.equal(workloadInterfaceName("shop", "search-2", "eni,tap,lxc"), "eni07f0b75eb78");
});

test("formatWorkloadName() doubles the dashes of each part", () => {
  const pod = { node: "rack-7", orchestrator: "k8s", workload: "web-0", endpoint: "eth0" };
  assert.equal(formatWorkloadName(pod), "rack--7-k8s-web--0-eth0");
  const other = { node: "rack-7", orchestrator: "nomad", workload: "batch-job", endpoint: "net1" };
  assert.equal(formatWorkloadName(other), "rack--7-nomad-batch--job-net1");
});

test("formatWorkloadName() reports which part is invalid", () => {
  const name = { node: "rack-7", orchestrator: "k8s", workload: "", endpoint: "eth0" };
  assert.throws(() => formatWorkloadName(name), /The pod of a workload endpoint/);
  assert.throws(() => formatWorkloadName({ ...name, workload: "-x" }), /The pod/);
});

test("parseWorkloadName() requires four parts", () => {
  const parts = { node: "node", orchestrator: "k8s", workload: "web-0", endpoint: "" };
  assert.deepEqual(parseWorkloadName("node-k8s-web--0-"), parts);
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
  assert.deepEqual(parseProfileName("ksa.default.ci.runner"), { namespace: "default", serviceAccount: "ci.runner" });
  assert.equal(parseProfileName("other"), undefined);
});

test("parseKey() parses pool and policy paths", () => {
  assert.deepEqual(parseKey("/calico/v1/ipam/v4/pool/10.0.0.0-8"), { type: "IPPool", cidr: "10.0.0.0/8" });
  assert.equal(parseKey("/calico/v1/ipam/v4/pool/no-cidr"), undefined);
  const global = { type: "Policy", kind: "GlobalNetworkPolicy", namespace: "", name: "g" } as const;
  assert.deepEqual(parseKey("/calico/v1/policy/GlobalNetworkPolicy//g"), global);
  assert.equal(formatKey(global), "/calico/v1/policy/GlobalNetworkPolicy//g");
  assert.equal(parseKey("/calico/v1/policy/NetworkPolicy//g"), undefined);
});
