import { parentPort, workerData } from "node:worker_threads";
import { CodedError, must, seededRandom, systemClock } from "@bulrush/base";
import { collectGarbage, tuneForSteadyState } from "@bulrush/base/heap";
import { openHostKernel } from "../kernel/host-kernel.ts";
import { createDataplane } from "../loop/dataplane.ts";
import type { FromWorker, ToWorker, WorkerData } from "./protocol.ts";

/** Entry point of the worker thread. Runs the dataplane and relays messages to and from the main thread. */

const port = must(parentPort, "the parent of the worker");
const { options } = workerData as WorkerData;
const post = (message: FromWorker): void => port.postMessage(message);

const kernel = openHostKernel({ timeoutMs: options.config.netlinkTimeoutMs });
const dataplane = createDataplane({
  config: options.config,
  kernel,
  clock: systemClock({ keepAlive: true }),
  random: options.seed === undefined ? Math.random : seededRandom(options.seed),
  events: {
    onStatus: (status) => post({ kind: "status", status }),
    onApplied: (sequence) => post({ kind: "applied", sequence }),
    onMessage: (message) => {
      post({ kind: "message", message });
      if (message.msg !== "DataplaneInSync") return;
      // Free the garbage from startup now. An idle worker allocates too little to trigger a collection. The options
      // change first, or the next read-back would grow the young generation again, which then never shrinks.
      tuneForSteadyState("light");
      void collectGarbage();
    },
    onFlows: (batch) => post({ kind: "flows", batch }),
    onLog: (level, message, fields) => post({ kind: "log", level, message, fields }),
    onFatal: (error) => {
      post({ kind: "fatal", message: error.message, code: error instanceof CodedError ? error.code : undefined });
      kernel.close();
      port.close();
    },
  },
});

port.on("message", (message: ToWorker) => {
  switch (message.kind) {
    case "send":
      void dataplane.send(message.messages).then(() => post({ kind: "dequeued", batch: message.batch }));
      return;
    case "mark":
      dataplane.mark(message.sequence);
      return;
    case "input-stale":
      dataplane.setInputStale?.(message.isStale);
      return;
    case "control-addresses":
      dataplane.setControlAddresses?.(message.addresses);
      return;
    case "replaced-by-staged":
      dataplane.setReplacedByStaged?.(message.ids);
      return;
    case "inspect":
      void dataplane[message.query]().then((report) => post({ kind: "report", requestId: message.requestId, report }));
      return;
    case "stop":
      void dataplane.stop().then(() => {
        kernel.close();
        post({ kind: "stopped" });
        port.close();
      });
  }
});

post({ kind: "started" });
