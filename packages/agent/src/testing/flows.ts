import type { FlowPeer, RecordedFlow } from "@bulrush/proto/flows";

/** Returns a workload for `namespace/name`, and otherwise an external address. */
export function testPeer(id: string): FlowPeer {
  const [namespace = "", name] = id.split("/");
  if (name === undefined) return { kind: "external", name: id, address: id };
  return { kind: "workload", namespace, name, address: "10.65.0.2", labels: { app: name } };
}

/** Returns one answered connection from shop/web, as seen at shop/db. */
export function testFlow(fields: Partial<RecordedFlow> = {}): RecordedFlow {
  const { lastMs = 1000 } = fields;
  return {
    direction: "ingress",
    source: testPeer("shop/web"),
    destination: testPeer("shop/db"),
    ipVersion: 4,
    protocol: "tcp",
    port: 80,
    decision: { verdict: "allow", tier: "", policy: "", rule: null, by: "" },
    count: 1,
    answered: 1,
    firstMs: lastMs,
    lastMs,
    node: "n1",
    ...fields,
  };
}
