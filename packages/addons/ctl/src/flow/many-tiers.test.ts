/** Checks the rendered rules of pods with so many tiers that they share chains. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadFelixConfig } from "@bulrush/config";
import { convertResources } from "@bulrush/convert";
import { dataplaneConfig, renderRuleset } from "@bulrush/dataplane";
import { PacketEvaluator } from "@bulrush/dataplane/testing";
import { CALICO_V3, type Resource } from "@bulrush/model";
import { StreamedHost } from "../input/streamed-host.ts";

const TIERS = 60;
/** This tier denies by default, and selects only the pod p1. */
const STRICT = 40;
const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const calico = (kind: string, name: string, spec: object): Resource => ({
  apiVersion: CALICO_V3,
  kind,
  metadata: { name },
  spec,
});
const rule = (action: string, ports: unknown[]) => ({ action, protocol: "TCP", destination: { ports } });

/** Tier N decides port N + 1, and allows it if N is even. It has the opposite rule for the ports of the earlier tiers. */
function tier(i: number): Resource[] {
  const [own, opposite] = i % 2 === 0 ? ["Allow", "Deny"] : ["Deny", "Allow"];
  const ingress = [rule(own, [i + 1]), rule(opposite, [`1:${i + 1}`])];
  const selector = i === STRICT ? "id == '1'" : "all()";
  return [
    calico("Tier", `t${i}`, { order: i, defaultAction: i === STRICT ? "Deny" : "Pass" }),
    calico("GlobalNetworkPolicy", `t${i}.p`, { tier: `t${i}`, selector, types: ["Ingress"], ingress }),
  ];
}

function render(pods: number, denyAction = "Drop") {
  const pod = (i: number): Resource => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: `p${i}`, namespace: "x", labels: { id: `${i}` } },
    spec: { nodeName: "host", containers: [{ name: "c" }] },
    status: { phase: "Running", podIP: `10.0.0.${i + 1}` },
  });
  const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: "x" } };
  const host = new StreamedHost("host");
  host.onUpdates(convertResources([namespace, ...times(pods, pod), ...times(TIERS, tier).flat()]).updates);
  const sent = host.setInSync().filter((message) => message.msg !== "DatastoreNotReady");
  const layers = [{ name: "test", values: new Map([["NftablesFilterDenyAction", denyAction]]) }];
  const table = renderRuleset(sent, dataplaneConfig(loadFelixConfig({ layers }).values)).find(
    ({ family }) => family === "ip",
  );
  assert.ok(table);
  const endpoints = sent.filter((message) => message.msg === "WorkloadEndpointUpdate");
  const verdict = (i: number, destinationPort: number): string =>
    new PacketEvaluator(table).evaluate(
      {
        family: 4,
        inInterface: "eth0",
        outInterface: endpoints.find(({ id }) => id.workload === `x/p${i}`)?.endpoint.name ?? "",
        source: "192.0.2.1",
        destination: `10.0.0.${i + 1}`,
        protocol: 6,
        sourcePort: 40_000,
        destinationPort,
        status: 0,
      },
      [["filter-FORWARD"]],
    );
  return { verdict, rules: table.chains.values().reduce((sum, { rules }) => sum + rules.length, 0) };
}

for (const denyAction of ["Drop", "Reject"])
  test(`the first of many tiers that decides a packet ends its evaluation (${denyAction})`, () => {
    const { verdict } = render(2, denyAction);
    for (let i = 0; i < TIERS; i++) {
      const own = i % 2 === 0 ? "accept" : "drop";
      // For p0, the tier after the strict one decides that tier's port, with its rule for earlier ports.
      assert.equal(verdict(0, i + 1), i === STRICT ? "accept" : own, `p0, tier ${i}`);
      assert.equal(verdict(1, i + 1), i > STRICT ? "drop" : own, `p1, tier ${i}`);
    }
    assert.deepEqual([verdict(0, 1000), verdict(1, 1000)], ["accept", "drop"]);
  });

test("a further pod adds fewer rules than there are tiers", () => {
  const perPod = (render(22).rules - render(2).rules) / 20;
  assert.ok(perPod < TIERS / 2, `${perPod} rules`);
});
