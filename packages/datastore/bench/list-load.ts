import { systemClock } from "@bulrush/base";
import type { Value } from "@bulrush/model";
import { cpuMs } from "@bulrush/testkit/bench";
import { createSyncer, openDatastore } from "../src/index.ts";

/**
 * Usage: node list-load.ts PORT
 *
 * Measures the Felix syncer on the Kubernetes driver from startup until it is in sync. Retains every value, as Typha
 * does. Prints {"cpuMs","wallMs","peakMB","values"}.
 */

const [port = ""] = process.argv.slice(2);
const clock = systemClock();
const driver = await openDatastore(
  {
    type: "kubernetes",
    server: `https://127.0.0.1:${port}`,
    insecureSkipTlsVerify: true,
  },
  { clock },
);
const values = new Map<string, Value>();
const startedMs = performance.now();
const before = cpuMs();
await new Promise<void>((resolve) => {
  const syncer = createSyncer("felix", {
    driver,
    clock,
    callbacks: {
      onStatusUpdated(status) {
        if (status === "in-sync") resolve();
      },
      onUpdates(updates) {
        for (const { path, value } of updates) if (value !== undefined) values.set(path, value);
      },
    },
  });
  syncer.start();
});
const results = {
  cpuMs: cpuMs() - before,
  wallMs: performance.now() - startedMs,
  // The kernel reports maxRSS in KiB.
  peakMB: process.resourceUsage().maxRSS / 1024,
  values: values.size,
};
console.log(JSON.stringify(results));
process.exit(0);
