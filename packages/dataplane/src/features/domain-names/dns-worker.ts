/** Entry point of the DNS thread. It has no other work, so that no policy update or revocation delays a lookup. */
import { parentPort, workerData } from "node:worker_threads";
import { must, systemClock } from "@bulrush/base";
import { openLoopbackSender, openPacketQueue, type PacketQueue, type QueuedPacket } from "@bulrush/netlink";
import type { FromDnsThread, ToDnsThread } from "./dns-thread.ts";
import { KernelDomainSet } from "./domain-set.ts";
import { Inspector, type InspectorConfig } from "./inspector.ts";

/** Results are collected for this long, and until the previous report has been processed. */
const REPORT_DELAY_MS = 20;

const port = must(parentPort, "the parent of the worker");
const { config, queueNumbers } = workerData as {
  config: InspectorConfig;
  queueNumbers: { main: number; bestEffort: number };
};
const post = (message: FromDnsThread): void => port.postMessage(message);
const clock = systemClock();
const set = new KernelDomainSet(openLoopbackSender, config.marks);
let hasResults = false;
let isReporting = false;

const inspector = new Inspector(config, clock, set, () => {
  hasResults = true;
  scheduleReport();
});

function scheduleReport(): void {
  if (isReporting || !hasResults) return;
  isReporting = true;
  clock.after(REPORT_DELAY_MS, () => {
    hasResults = false;
    post(inspector.takeReport());
  });
}

function onPacket(packet: QueuedPacket): void {
  try {
    inspector.onPacket(packet);
  } catch (error) {
    // An exception would end the queue's read loop, which must go on to close the socket.
    fail(error);
  }
}

const callbacks = { onPacket, onLoss: post, onError: fail };
const queues: PacketQueue[] = [openPacketQueue({ ...callbacks, queue: queueNumbers.main })];
try {
  const onBypass = (packets: number): void => inspector.onBypass(packets);
  queues.push(openPacketQueue({ ...callbacks, queue: queueNumbers.bestEffort, onBypass }));
} catch (error) {
  fail(error);
}

async function closeQueues(): Promise<void> {
  await Promise.all(queues.map((queue) => queue.close()));
}

/** Ends the thread. A socket outlives its thread, and a queue that stays bound would hold every later DNS packet. */
function fail(error: unknown): void {
  // Only reported elements are closed on time.
  post(inspector.takeReport());
  set.close();
  void closeQueues().then(() => {
    process.off("uncaughtException", fail);
    throw error;
  });
}

process.on("uncaughtException", fail);

port.on("message", (message: ToDnsThread) => {
  if (message === "processed") {
    isReporting = false;
    scheduleReport();
  } else if (message === "stop") {
    inspector.drain();
    post(inspector.takeReport());
    set.close();
    void closeQueues().then(() => port.close());
  } else {
    inspector.update(message);
    post("updated");
  }
});
