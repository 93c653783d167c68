import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decodeClientMessage,
  encodeMessage,
  type FlowReport,
  type NodeReport,
  type ReportedFlow,
} from "@bulrush/proto";
import { ManualClock } from "@bulrush/testkit";
import { ReportSender } from "./report-sender.ts";

const NODE: NodeReport = { type: "node-report", flowLogs: true, unprotectedPods: 0, rejected: [], omitted: 0 };

function flow(source: string, port: number): ReportedFlow {
  const text = "x".repeat(128);
  const rule = { verdict: "deny", direction: "ingress", tier: text, policy: text, rule: text } as const;
  return { ...rule, source, destination: "f".repeat(45), protocol: "p".repeat(16), packets: 1, port };
}

function setUp() {
  const clock = new ManualClock(0);
  const sent: (NodeReport | FlowReport)[] = [];
  const link = {
    isWriting: false,
    send: (message: NodeReport | FlowReport) =>
      void sent.push(decodeClientMessage(encodeMessage(message)) as typeof message),
  };
  return { clock, sent, link, sender: new ReportSender(clock) };
}

test("ReportSender splits flows with the longest names into reports that fit in a frame", async () => {
  const { clock, sent, link, sender } = setUp();
  const resolved = { name: "n".repeat(253), reason: "r".repeat(253) };
  const flows = Array.from({ length: 100 }, (_, i) => ({
    ...flow("a".repeat(45), 60_000 + i),
    resolved,
    packets: 1e6,
  }));
  sender.connect(link);
  sender.reportFlows(flows, 0);
  await clock.advance(60_000);
  assert.deepEqual(
    sent.flatMap((message) => (message.type === "flow-report" ? message.flows : [])),
    flows,
  );
});

test("ReportSender bounds a port scan, keeps another source's flow and accounts for every packet", async () => {
  const { clock, sent, link, sender } = setUp();
  sender.connect(link);
  sender.reportFlows(
    [...Array.from({ length: 5000 }, (_, port) => flow("a".repeat(45), port)), flow("b", 1), flow("b", 1)],
    3,
  );
  assert.equal(sent.length, 1);
  await clock.advance(60_000);
  const reports = sent.filter((message) => message.type === "flow-report");
  const flows = reports.flatMap((report) => report.flows);
  assert.equal(flows.length, 512);
  assert.equal(flows.find(({ source }) => source === "b")?.packets, 2);
  assert.equal(
    [...flows.map(({ packets }) => packets), ...reports.map(({ lost }) => lost)].reduce((a, b) => a + b),
    5005,
  );
  assert.equal(clock.pending, 0);
});

test("ReportSender waits for a busy socket, and repeats the node report only on a new connection", async () => {
  const { clock, sent, link, sender } = setUp();
  link.isWriting = true;
  sender.connect(link);
  sender.reportNode(NODE);
  await clock.advance(5000);
  assert.equal(sent.length, 0);
  link.isWriting = false;
  await clock.advance(5000);
  sender.reportNode({ ...NODE });
  assert.deepEqual(sent, [NODE]);
  sender.connect(link);
  assert.deepEqual(sent, [NODE, NODE]);
});
