import { parentPort, workerData } from "node:worker_threads";
import { CodedError, must, seededRandom, systemClock } from "@bulrush/base";
import { collectGarbage, tuneForSteadyState } from "@bulrush/base/heap";
import type { DataplaneWorkerOptions } from "../api/handle.ts";
import { openHostKernel } from "../kernel/host-kernel.ts";
import { createDataplane } from "../loop/dataplane.ts";
import type { FromWorker, RelayedEvent, ToWorker } from "./protocol.ts";

/** Entry point of the worker thread. Runs the dataplane and relays messages to and from the main thread. */

const port = must(parentPort, "the parent of the worker");
const options = workerData as DataplaneWorkerOptions;
const outbox: FromWorker[] = [];

function flush(): void {
  if (outbox.length > 0) port.postMessage(outbox.splice(0));
}

function post(message: FromWorker): void {
  outbox.push(message);
  flush();
}

/** Posts a message together with the others that end the same pass, because each post wakes the main thread. */
function postSoon(message: FromWorker): void {
  if (outbox.length === 0) process.nextTick(flush);
  outbox.push(message);
}

const relay = (name: RelayedEvent, ...args: unknown[]): void => post({ kind: "event", name, args });

const kernel = openHostKernel();
const dataplane = createDataplane({
  config: options.config,
  isReportOnly: options.isReportOnly === true,
  kernel,
  clock: systemClock({ keepAlive: true }),
  random: options.seed === undefined ? Math.random : seededRandom(options.seed),
  events: {
    onStatus: (status) => postSoon({ kind: "event", name: "onStatus", args: [status] }),
    onApplied: (sequence) => postSoon({ kind: "applied", sequence }),
    onMessage: (message) => {
      postSoon({ kind: "event", name: "onMessage", args: [message] });
      if (message.msg !== "DataplaneInSync") return;
      // Free the garbage from startup now. An idle worker allocates too little to trigger a collection. The options
      // change first, or the next read-back would grow the young generation again, which then never shrinks.
      tuneForSteadyState("light");
      void collectGarbage();
    },
    onFlows: (batch) => relay("onFlows", batch),
    onLog: (...entry) => relay("onLog", ...entry),
    onFatal: (error) => {
      post({ kind: "fatal", message: error.message, code: error instanceof CodedError ? error.code : undefined });
      kernel.close();
      port.close();
    },
  },
});

async function call({ args, method, requestId }: ToWorker): Promise<void> {
  const result: unknown = await Reflect.apply(must(dataplane[method], method), dataplane, args);
  if (requestId !== undefined) postSoon({ kind: "result", requestId, result });
  if (method !== "stop") return;
  kernel.close();
  post({ kind: "stopped" });
  port.close();
}

port.on("message", (message: ToWorker) => void call(message));
post({ kind: "started" });
