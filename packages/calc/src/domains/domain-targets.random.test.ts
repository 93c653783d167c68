import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "@bulrush/base";
import { NAMESPACE_LABEL, type Resource, type WorkloadEndpoint } from "@bulrush/model";
import { Choices, IS_LONG, SEED } from "@bulrush/testkit";
import { DEFAULT_CALC_CONFIG } from "../graph/config.ts";
import { randomNode, randomPool } from "../testing/brute-force/random-address-plan.ts";
import { randomWorkload } from "../testing/brute-force/random-endpoint.ts";
import { randomSlice } from "../testing/brute-force/random-resource.ts";
import { NAMESPACES, SERVICES } from "../testing/brute-force/random-rule.ts";
import { runSequence } from "../testing/brute-force/run-sequence.ts";
import type { Step } from "../testing/brute-force/sequence.ts";
import { policy, workload } from "../testing/fixtures.ts";
import { HOST, type KV } from "../testing/harness.ts";

const SEQUENCES = IS_LONG ? 3000 : 15;

/** These include an address of a pod and one of a node. */
const ADDRESSES = ["10.96.0.1", "10.96.0.2", "fd01::1", "172.16.0.1", "10.0.0.1", "192.168.0.1"];

/** The names are keywords of the selector language. */
const labels = (d: Choices): [string, string][] => d.subset(["has", "in"], 2).map((name) => [name, d.pick(["", "x"])]);

function pod(d: Choices): KV {
  const { key, value } = randomWorkload(d);
  const all = new Map([...labels(d), ...labels(d), [NAMESPACE_LABEL, d.pick(NAMESPACES)] as const]);
  return { key, value: { ...(value as WorkloadEndpoint), labels: all } };
}

function service(d: Choices): KV {
  const metadata = { namespace: d.pick(NAMESPACES), name: d.pick(SERVICES) };
  const clusterIPs = d.chance(0.1) ? ["None"] : d.subset(ADDRESSES, 2);
  const ingress = d.subset(ADDRESSES, 2).map((ip) => ({ ip, ipMode: d.pick(["VIP", "VIP", "Proxy"]) }));
  const spec = {
    type: "LoadBalancer",
    clusterIPs,
    externalIPs: d.subset(ADDRESSES, 1),
    selector: Object.fromEntries(labels(d)),
  };
  return {
    key: { type: "Resource", kind: "KubernetesService", ...metadata },
    value: { apiVersion: "v1", kind: "Service", metadata, spec, status: { loadBalancer: { ingress } } },
  };
}

function node(d: Choices): KV {
  const { key, value } = randomNode(d);
  return { key, value: { ...(value as Resource), status: { podCIDRs: d.subset(["10.0.0.0/24", "fd00::/64"], 2) } } };
}

const byName = (d: Choices): KV =>
  policy(
    "p",
    { outbound_rules: [{ action: "allow", ...(d.chance(0.9) && { dst_domains: ["a.example"] }) }] },
    d.pick(["GlobalNetworkPolicy", "GlobalNetworkPolicy", "StagedGlobalNetworkPolicy"]),
  );

test("domain targets and resolvers agree with the brute-force model after random updates", () => {
  const seen = { backends: 0, endpoints: 0, inactive: 0 };
  const isCovered = (): boolean => Object.values(seen).every((count) => count >= 10);
  for (let seed = SEED; seed < SEED + SEQUENCES || (!isCovered() && seed < SEED + 100); seed++) {
    const d = new Choices(seededRandom(seed));
    const steps: Step[] = [{ set: workload("local", {}) }, { set: byName(d) }];
    for (let i = 0; i < 100; i++) {
      const kv = d.pick([pod, pod, pod, pod, service, service, service, node, randomPool, randomSlice, byName])(d);
      steps.push(d.chance(0.8) ? { set: kv } : { drop: kv.key });
      if (d.chance(0.3)) steps.push({ flush: true });
    }
    const config = { ...DEFAULT_CALC_CONFIG, dnsTrustedServers: d.subset(["k8s-service:ns1/svc-1", "10.96.0.2"], 2) };
    assert.doesNotThrow(() => {
      runSequence({ steps, batch: 1, view: { hostname: HOST, config } }, (_, expected) => {
        if (JSON.stringify(expected["domainTargets"]).includes('"backends":["')) seen.backends++;
        if (JSON.stringify(expected["resolvers"] ?? "").includes('"endpoints":["')) seen.endpoints++;
        if (JSON.stringify(expected["domainTargets"]) === "{}") seen.inactive++;
      });
    }, `replay with BULRUSH_SEED=${seed}`);
  }
  assert.ok(isCovered(), `Too few states covered a case: ${JSON.stringify(seen)}`);
});
