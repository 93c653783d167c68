import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeClientMessage, encodeMessage, type NodeReport } from "@bulrush/proto";
import { ManualClock } from "@bulrush/testkit";
import { ReportSender } from "./report-sender.ts";

const NODE: NodeReport = { type: "node-report", flowLogs: true, unprotectedPods: 0, rejected: [], omitted: 0 };

function setUp() {
  const clock = new ManualClock(0);
  const sent: NodeReport[] = [];
  const link = {
    isWriting: false,
    send: (message: NodeReport) => void sent.push(decodeClientMessage(encodeMessage(message)) as typeof message),
  };
  return { clock, sent, link, sender: new ReportSender(clock) };
}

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
