import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClientMessage } from "@bulrush/proto";
import { testReport } from "@bulrush/proto/testing";
import { ManualClock } from "@bulrush/testkit";
import { AckTracker } from "./ack-tracker.ts";
import { ReportSender } from "./report-sender.ts";

function setUp() {
  const clock = new ManualClock(1000);
  const tracker = new AckTracker();
  tracker.startEpoch("a");
  const sender = new ReportSender(tracker, clock);
  const sent: string[] = [];
  const send = (message: ClientMessage): void => {
    if (message.type === "ack") sent.push(`ack ${message.sequence}`);
    else if (message.type === "report") sent.push(`report ${message.nodeReport?.omitted}`);
  };
  return {
    clock,
    sender,
    link: { isWriting: false, send },
    ack: (sequence: number) => sender.ack(tracker.mark(sequence)),
    report: (omitted: number) => sender.report(testReport({ omitted })),
    take: () => sent.splice(0),
  };
}

test("ReportSender sends an ack immediately when idle, then only the latest once per interval", async () => {
  const { clock, sender, link, ack, take } = setUp();
  sender.connect(link);
  for (const sequence of [2, 3, 4]) ack(sequence);
  await clock.advance(99);
  assert.deepEqual(take(), ["ack 2"]);
  await clock.advance(1);
  assert.deepEqual(take(), ["ack 4"]);
  ack(5);
  sender.disconnect();
  assert.equal(clock.pending, 0);
  await clock.advance(1000);
  ack(6);
  assert.deepEqual(take(), []);
});

test("ReportSender sends a changed report ahead of the next ack without delaying it, even on a busy socket", async () => {
  const { clock, sender, link, ack, report, take } = setUp();
  sender.connect(link);
  link.isWriting = true;
  report(1);
  ack(1);
  assert.deepEqual(take(), ["report 1", "ack 1"]);
  await clock.advance(60);
  report(2);
  ack(2);
  report(3);
  await clock.advance(40);
  assert.deepEqual(take(), ["report 3", "ack 2"]);
  assert.equal(clock.pending, 0);
});

test("ReportSender holds a lone report while the socket is busy, and repeats it only on a new connection", async () => {
  const { clock, sender, link, ack, report, take } = setUp();
  sender.connect(link);
  link.isWriting = true;
  report(1);
  await clock.advance(5000);
  assert.deepEqual(take(), []);
  link.isWriting = false;
  await clock.advance(100);
  assert.deepEqual(take(), ["report 1"]);
  report(1);
  ack(7);
  assert.deepEqual(take(), ["ack 7"]);
  sender.disconnect();
  sender.connect(link);
  assert.deepEqual(take(), ["report 1", "ack 7"]);
});
