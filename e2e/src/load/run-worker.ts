import { crc32 } from "node:zlib";
import { messageOf, type Random, seededRandom } from "@bulrush/base";
import { tlsFromParameters } from "@bulrush/sync-client";
import { testRandom } from "@bulrush/testkit";
import type { FromWorker, ToWorker } from "./load-messages.ts";
import type { LoadPlan } from "./load-plan.ts";
import { LoadWorker } from "./load-worker.ts";

/** Runs a worker process, which handles IPC commands from its parent and exits when the parent disconnects. */
export function runWorker(): void {
  let worker: Promise<LoadWorker> | undefined;
  const send = (message: FromWorker): void => void process.send?.(message, undefined, undefined, () => {});
  const start = async (plan: LoadPlan): Promise<LoadWorker> =>
    new LoadWorker(plan, await tlsFromParameters(plan.tls)?.(), randomFor(plan));
  process.on("disconnect", () => process.exit(1));
  // Ignore Ctrl-C so that the parent can still collect the final report.
  process.on("SIGINT", () => {});
  process.on("message", (message: ToWorker) => {
    if (message.type === "start") {
      worker = start(message.plan);
      worker.catch((error: unknown) => send({ type: "failed", message: messageOf(error) }));
      return;
    }
    worker?.then(
      async (running) => {
        if (message.type === "report") send({ type: "report", report: running.report() });
        else if (message.type === "stop-faults") running.stopFaults();
        else {
          await running.stop();
          process.exit(0);
        }
      },
      () => process.exit(1),
    );
  });
}

/** Returns a random generator seeded per worker from BULRUSH_SEED, so that workers use different backoff delays. */
function randomFor(plan: LoadPlan): Random {
  return seededRandom(crc32(`${plan.namePrefix}/${testRandom()}`));
}
