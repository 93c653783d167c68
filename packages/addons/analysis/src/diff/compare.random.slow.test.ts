import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "@bulrush/base";
import { convertResources } from "@bulrush/convert";
import { randomSpec, type Vocabulary } from "@bulrush/model/testing";
import { Explainer, type Flow, type FlowEnd } from "@bulrush/verdict";
import type { Resource, Update } from "@bulrush/model";
import { Choices, IS_LONG, SEED } from "@bulrush/testkit";
import { compareStates } from "./compare.ts";
import type { FlowChange } from "./comparison.ts";
import { sideChanges } from "./side-changes.ts";

/** The number of flows that all comparisons evaluate together. One cluster can need a thousand times as many as another. */
const MAX_WORK = IS_LONG ? 5_000_000 : 5000;
const MAX_COMPARED_FLOWS = IS_LONG ? 1_000_000 : 3000;
const POLICY_NAMES = IS_LONG ? ["p", "q", "r"] : ["p", "q"];
const FLOWS = IS_LONG ? 400 : 150;

const V3 = "projectcalico.org/v3";
const PODS = ["a", "b", "c", "d", "e", "f"];
const NETS = ["10.1.0.0/16", "10.1.2.0/24", "10.1.2.3/32", "203.0.113.0/24", "0.0.0.0/0", "10.0.0.0/30", "10.0.0.4/32"];
const NAMESPACE = { apiVersion: "v1", kind: "Namespace", metadata: { name: "n" } } as Resource;
const PORTS = [1, 22, 79, 80, 81, 443, 8080, 65535];

const POLICIES: Vocabulary = {
  values: {
    order: [1, 2, 3],
    action: ["Allow", "Allow", "Deny", "Pass", "Log"],
    protocol: ["TCP", "TCP", "UDP", "ICMP", "SCTP"],
    selector: ["all()", "app == 'x'", "app == 'y'", "app != 'x'", "has(role)", "role in {'r', 's'}"],
    namespaceSelector: ["all()"],
    serviceAccountSelector: ["all()"],
    nets: NETS,
    ports: [80, 443, "web", "80:443", "1:79"],
    stagedAction: ["Set"],
  },
  chances: {
    "spec.order": 1,
    "spec.selector": 1,
    "source.ports": 0.05,
    "source.notPorts": 0.05,
    services: 0.03,
    serviceAccounts: 0.05,
  },
  maxLength: IS_LONG ? 3 : 1,
};

/** Generates random resources and flows from small value pools, so that rules often overlap. */
class FixtureGenerator extends Choices {
  policy(name: string): Resource {
    const kind = this.chance(0.15) ? "StagedGlobalNetworkPolicy" : "GlobalNetworkPolicy";
    return { apiVersion: V3, kind, metadata: { name }, spec: randomSpec(this, kind, POLICIES) };
  }

  pod(name: string, index: number): Resource {
    return {
      apiVersion: "v1",
      kind: "Pod",
      metadata: {
        name,
        namespace: "n",
        labels: { app: this.pick(["x", "y", "z"]), ...(this.chance(0.3) && { role: this.pick(["r", "s", "t"]) }) },
      },
      spec: {
        nodeName: `node-${index % 2}`,
        containers: [
          {
            name: "c",
            ports: this.chance(0.5) ? [{ name: "web", containerPort: this.pick([80, 8080]), protocol: "TCP" }] : [],
          },
        ],
      },
      status: { phase: "Running", podIP: `10.0.0.${index + 1}`, podIPs: [{ ip: `10.0.0.${index + 1}` }] },
    } as Resource;
  }

  flow(): Flow {
    const pod = (): FlowEnd => ({ workload: `n/${this.pick(PODS)}` });
    const address = (): FlowEnd => ({
      address: this.pick(["10.1.0.9", "10.1.2.9", "10.1.2.3", "203.0.113.9", "9.9.9.9", "10.0.0.200"]),
    });
    const ends = this.pick([
      [pod(), pod()],
      [pod(), pod()],
      [pod(), address()],
      [address(), pod()],
    ]);
    const traffic = this.pick([
      { protocol: "tcp", port: this.pick(PORTS) },
      { protocol: "tcp", port: this.pick(PORTS) },
      { protocol: "udp", port: this.pick(PORTS) },
      { protocol: "sctp", port: this.pick(PORTS) },
      { protocol: "icmp", icmp: { type: this.pick([0, 8, 3]) } },
      { protocol: 47 },
    ]);
    return { source: ends[0] as FlowEnd, destination: ends[1] as FlowEnd, ...traffic };
  }
}

test("compareStates() reports every flow whose verdict changes, and only verdict changes", (t) => {
  const counts = { clusters: 0, changed: 0, same: 0, changes: 0 };
  for (let seed = SEED, work = 0; work < MAX_WORK || counts.changed === 0; seed++) {
    assert.ok(work < 20 * MAX_WORK, "no flow changed in any cluster");
    const generate = new FixtureGenerator(seededRandom(seed));
    const pods = [NAMESPACE, ...PODS.map((name, i) => generate.pod(name, i))];
    const policies = POLICY_NAMES.map((name) => generate.policy(name));
    const updatedPolicies = policies.flatMap((policy) =>
      generate.chance(0.5) ? [policy] : generate.chance(0.3) ? [] : [generate.policy(policy.metadata.name)],
    );
    const [before, after] = [stateOf([...pods, ...policies]), stateOf([...pods, ...updatedPolicies])];
    const comparison = compareStates(before, after, MAX_COMPARED_FLOWS);
    work += comparison.evaluatedFlows + 2 * FLOWS;
    if (comparison.incomplete.some((reason) => reason.startsWith("stopped at the limit"))) continue;
    counts.clusters++;
    assert.deepEqual(comparison.incomplete, [], `seed ${seed}`);
    counts.changes += comparison.changes.length;
    for (let i = 0; i < FLOWS; i++) {
      const flow = generate.flow();
      if (JSON.stringify(flow.source) === JSON.stringify(flow.destination)) continue;
      const [a, b] = [before.explainer.explain(flow), after.explainer.explain(flow)];
      const sides = sideChanges(a, b);
      const isReported = comparison.changes.some(
        (change) => JSON.stringify(change.sides) === JSON.stringify(sides) && hasTraffic(change, flow),
      );
      if (a.verdict === b.verdict) {
        counts.same++;
        continue;
      }
      counts.changed++;
      assert.ok(
        isReported,
        `seed ${seed}: ${JSON.stringify({ flow, sides })} is not among ${JSON.stringify(comparison.changes)}`,
      );
    }
    for (const { before: oldVerdict, after: newVerdict, sides } of comparison.changes)
      assert.ok(oldVerdict !== newVerdict && sides.length > 0, `seed ${seed}`);
  }
  t.diagnostic(
    `${counts.clusters} clusters: ${counts.changed} flows changed, ${counts.same} did not, ${counts.changes} changes reported`,
  );
  if (IS_LONG) assert.ok(counts.changed > 100 && counts.same > 100 && counts.changes > 20, JSON.stringify(counts));
});

function stateOf(resources: readonly Resource[]): { updates: readonly Update[]; explainer: Explainer } {
  const { updates, problems } = convertResources(resources);
  assert.deepEqual(problems, []);
  const explainer = new Explainer();
  explainer.update(updates);
  return { updates, explainer };
}

function hasTraffic({ traffic }: FlowChange, flow: Flow): boolean {
  return traffic.some(({ protocol, ports, icmpTypes }) => {
    if (protocol === "other") return flow.protocol === 47;
    if (protocol !== flow.protocol) return false;
    const value = flow.port ?? flow.icmp?.type ?? 0;
    return (ports ?? icmpTypes)?.some(({ first, last }) => first <= value && value <= last) ?? true;
  });
}
