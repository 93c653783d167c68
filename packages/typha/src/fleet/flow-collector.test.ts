import assert from "node:assert/strict";
import { test } from "node:test";
import type { ReportedFlow } from "@bulrush/proto";
import { ManualClock } from "@bulrush/testkit";
import { FlowCollector } from "./flow-collector.ts";

const FLOW: ReportedFlow = {
  verdict: "deny",
  direction: "ingress",
  source: "10.0.0.1",
  destination: "10.0.0.2",
  protocol: "tcp",
  tier: "t",
  policy: "p",
  rule: "r",
  packets: 1,
};

function setUp() {
  const clock = new ManualClock(1e12);
  const collector = new FlowCollector("i", clock, {
    describe: (address) => ({ address, namespace: null, name: null }),
  });
  const connect = (hostname: string, peer: string, node?: string) => {
    const reporter = { hello: { hostname }, transport: { peer, node } };
    return (...flows: ReportedFlow[]) => collector.add(reporter, { type: "flow-report", flows, lost: 0 });
  };
  return { clock, collector, connect };
}

test("FlowCollector aggregates under the authenticated node, lists changes since a cursor and expires flows", async () => {
  const { clock, collector, connect } = setUp();
  const report = connect("a/tool", "192.0.2.1:1", "a");
  report(FLOW, { ...FLOW, port: 1 });
  const { cursor, flows } = collector.view(undefined);
  report(FLOW);
  assert.deepEqual(
    collector.view(cursor).flows.map(({ id, node, packets }) => [id, node, packets]),
    [[flows[0]?.id, "a", 2]],
  );
  assert.equal(collector.view("other.99").flows.length, 2);
  await clock.advance(3_600_000);
  assert.deepEqual(collector.view(undefined).flows, []);
});

test("FlowCollector counts invalid addresses and reports above the rate as lost", () => {
  const { collector, connect } = setUp();
  const report = connect("a", "192.0.2.1:1");
  for (let i = 0; i < 100; i++) report(FLOW, { ...FLOW, source: "shop/web" });
  const { flows, lostPackets } = collector.view(undefined);
  assert.deepEqual([flows.map(({ packets }) => packets), lostPackets], [[5], 195]);
});

test("FlowCollector keeps other flows while a pod scans ports and a peer invents node names", () => {
  const { collector, connect } = setUp();
  const scan = (first: number) =>
    Array.from({ length: 60 }, (_, i) => ({ ...FLOW, source: "10.6.6.6", port: first + i }));
  connect("a", "192.0.2.1:1")(FLOW);
  connect("b", "192.0.2.2:1")(FLOW);
  for (let i = 0; i < 200; i++) {
    connect("a", "192.0.2.1:1")(...scan(60 * i));
    connect(`invented-${i}`, `192.0.2.66:${i}`)(...scan(0));
  }
  const { flows, lostPackets } = collector.view(undefined);
  assert.deepEqual(
    flows.filter(({ source }) => source.address === FLOW.source).map(({ node }) => node),
    ["a", "b"],
  );
  assert.deepEqual([flows.length, lostPackets], [5000, 24_002 - 5000]);
});
