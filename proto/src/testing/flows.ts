import type { FlowPeer, FlowRecord, RecordedFlow } from "../flows/schemas.ts";

/** Returns the workload `NAMESPACE/NAME`, or else an external address. */
export function testPeer(id: string): FlowPeer {
  const [namespace = "", name] = id.split("/");
  if (name === undefined) return { kind: "external", name: id, address: id };
  return { kind: "workload", namespace, name, address: "10.0.0.9", labels: { app: name } };
}

/** Returns one allowed connection, as seen at its source. */
export function testFlow(source: FlowPeer, destination: FlowPeer, fields: Partial<RecordedFlow> = {}): RecordedFlow {
  const decision = { verdict: "allow", tier: "", policy: "", rule: null, by: "" } as const;
  const totals = { count: 1, answered: 1, firstMs: 1000, lastMs: 1000, node: "a" };
  return {
    direction: "egress",
    source,
    destination,
    ipVersion: 4,
    protocol: "tcp",
    port: 80,
    decision,
    ...totals,
    ...fields,
  };
}

export function testRecord(flows: readonly RecordedFlow[]): FlowRecord {
  return { fromMs: 1000, toMs: 2000, nodes: 1, flows, gaps: [], coverage: [] };
}
