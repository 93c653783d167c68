import assert from "node:assert/strict";
import { test } from "node:test";
import { DataplaneState } from "@bulrush/calc";
import type { Flow } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import { testConfig } from "../../testing/config.ts";
import { FakeRoutes } from "../../testing/fake-routes.ts";
import { hostEndpoint, policy, policyId, rule, stateOf, tier, workload } from "../../testing/messages.ts";
import { stagedConnections } from "./staged-connections.ts";

const ENFORCED = { kind: "NetworkPolicy", namespace: "shop", name: "open" };
const STAGED = { kind: "StagedNetworkPolicy", namespace: "shop", name: "only-80" };
const ALLOW = { action: "allow", ip_version: "ANY" };
const ON_80 = { ...ALLOW, protocol: { name: "tcp" }, dst_ports: [{ first: 80, last: 80 }] };

/**
 * Returns the state of a pod that allows all ingress, with a preceding staged policy that would allow only TCP port 80.
 */
function pod(): DataplaneState {
  const state = new DataplaneState();
  const policy = (id: object, inbound_rules: readonly object[]): object => {
    return { msg: "ActivePolicyUpdate", id, policy: { tier: "default", inbound_rules, outbound_rules: [] } };
  };
  const endpoint = {
    state: "active",
    name: "calia",
    profile_ids: [],
    ipv4_nets: ["10.0.0.9/32"],
    ipv6_nets: ["fd00::9/128"],
    tiers: [{ name: "default", ingress_policies: [STAGED, ENFORCED], egress_policies: [], default_action: "Deny" }],
  };
  const id = { orchestrator: "k8s", workload: "shop/db", endpoint: "eth0" };
  const messages = [
    policy(STAGED, [ON_80, { action: "deny", ip_version: "ANY" }]),
    policy(ENFORCED, [ALLOW]),
    { msg: "WorkloadEndpointUpdate", id, endpoint },
  ] as unknown as readonly ToDataplane[];
  for (const message of messages) state.apply(message);
  return state;
}

/** Returns a conntrack entry for a TCP connection from `source` to `to`, with optional DNAT to `backend`. */
function tracked(source: string, to: string, port: number, backend: string = to, backendPort: number = port): Flow {
  return {
    family: source.includes(":") ? 6 : 4,
    protocol: 6,
    original: { source, destination: to, sourcePort: 40_000, destinationPort: port },
    reply: { source: backend, destination: source, sourcePort: backendPort, destinationPort: 40_000 },
    status: 6,
    mark: 0,
    zone: 0,
  };
}

/** Runs the report on a node with the address 192.0.2.1 that tracks `flows`. */
function report(state: DataplaneState, flows: readonly Flow[], replaced: readonly string[] = []) {
  const routes = new FakeRoutes();
  routes.setLink(2, "eth0");
  routes.setLink(5, "calia");
  routes.setLink(6, "vxlan.calico");
  routes.putRoute({ destination: "10.0.1.0/24", device: 6 });
  routes.addAddress(2, "192.0.2.1/24");
  for (const destination of ["0.0.0.0/0", "::/0"]) routes.putRoute({ destination, device: 2 });
  for (const destination of ["10.0.0.9/32", "fd00::9/128"]) routes.putRoute({ destination, device: 5 });
  const forEachFlow = (visit: (flow: Flow) => void): void => flows.forEach(visit);
  return stagedConnections(state, testConfig(), new Set(replaced), { kernel: { routes, forEachFlow } });
}

test("stagedConnections() lists the connections that staged policies would deny, using post-DNAT destinations", async () => {
  const result = await report(pod(), [
    tracked("10.0.0.1", "10.0.0.9", 80),
    tracked("10.0.0.1", "10.96.0.1", 80, "10.0.0.9", 5432),
    tracked("10.0.0.1", "10.0.0.9", 5432),
    tracked("fd00::1", "fd00::9", 22),
    tracked("10.0.0.1", "10.0.0.2", 5432),
  ]);
  const change = {
    protocol: 6,
    toPod: "shop/db",
    now: "allow",
    staged: "deny",
    by: "StagedNetworkPolicy/shop/only-80, rule 1",
  };
  assert.deepEqual(result, {
    evaluated: 3,
    skipped: 0,
    changes: [
      { ...change, from: "10.0.0.1", to: "10.0.0.9", port: 5432 },
      { ...change, from: "fd00::1", to: "fd00::9", port: 22 },
    ],
  });
});

test("stagedConnections() evaluates at most 10,000 connections and counts the remainder", async () => {
  const flows = Array.from({ length: 10_005 }, (_, i) =>
    tracked(`10.1.${Math.floor(i / 250)}.${i % 250}`, "10.0.0.9", 80),
  );
  let yieldCount = 0;
  let turn = setImmediate(function count() {
    yieldCount++;
    turn = setImmediate(count);
  });
  const { changes, evaluated, skipped } = await report(pod(), flows).finally(() => clearImmediate(turn));
  assert.deepEqual([changes.length, evaluated, skipped], [0, 10_000, 5]);
  assert.ok(yieldCount >= 100);
});

test("stagedConnections() evaluates ICMP connections and skips connections without a local pod", async () => {
  const icmpFlow = {
    ...tracked("10.0.0.1", "10.0.0.9", 80),
    protocol: 1,
    original: { source: "10.0.0.1", destination: "10.0.0.9" },
    reply: { source: "10.0.0.9", destination: "10.0.0.1" },
  };
  const { changes, evaluated } = await report(pod(), [icmpFlow]);
  assert.equal(evaluated, 1);
  // The staged policy allows only TCP, so it would deny a ping.
  assert.deepEqual(
    changes.map(({ staged }) => staged),
    ["deny"],
  );
  assert.deepEqual((await report(new DataplaneState(), [icmpFlow])).evaluated, 0);
});

test("stagedConnections() does not list a node's connection to its own pod, such as a kubelet probe", async () => {
  const { changes } = await report(pod(), [tracked("192.0.2.1", "10.0.0.9", 22), tracked("192.0.2.2", "10.0.0.9", 22)]);
  assert.deepEqual(
    changes.map(({ from }) => from),
    ["192.0.2.2"],
  );
});

test("stagedConnections() omits a policy whose staged version no longer selects the pod", async () => {
  const [open, isolate] = [policyId("knp/shop/open"), policyId("knp/shop/isolate")];
  const state = stateOf([
    policy(open, [rule("allow")]),
    policy(isolate, []),
    workload("a", { ipv4_nets: ["10.0.0.9/32"], tiers: [tier("default", [isolate, open])] }),
  ]);
  const { changes } = await report(state, [tracked("10.0.0.1", "10.0.0.9", 80)], ["KubernetesNetworkPolicy/shop/open"]);
  assert.partialDeepStrictEqual(changes, [{ staged: "deny", by: "NetworkPolicy shop/isolate (no rule allows it)" }]);
});

test("stagedConnections() is certain that the node reaches a pod behind a tunnel without the uplink's policy", async () => {
  const state = stateOf([hostEndpoint("uplink", { name: "eth0" })]);
  const flows = [tracked("192.0.2.1", "10.96.0.1", 80, "10.0.1.2")];
  assert.deepEqual(await report(state, flows), { evaluated: 1, skipped: 0, changes: [] });
});
