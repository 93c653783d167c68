import { systemClock } from "@bulrush/base";
import { createMetrics, HealthAggregator, silentLogger } from "@bulrush/runtime";
import { tempDirectory, testRandom } from "@bulrush/testkit";
import { loadManagerConfig } from "../config/load-manager-config.ts";
import type { ManagerDependencies } from "../context.ts";
import { createManager } from "../create-manager.ts";

export { MANAGER_TABLE } from "../config/manager-table.ts";

/**
 * Starts a manager in this process on free ports, and stops it after the test. It reads an empty directory, unless
 * `dependencies` has a datastore or `env` has MANAGER_TYPHAADDR.
 */
export function startTestManager(
  t: { after(cleanUp: () => Promise<void>): void },
  dependencies: Partial<ManagerDependencies> = {},
  env: Readonly<Record<string, string>> = {},
): ReturnType<typeof createManager> {
  t.after(() => manager.stop());
  const { clock = systemClock({ keepAlive: true }) } = dependencies;
  const defaults = { MANAGER_SERVERHOST: "127.0.0.1", MANAGER_STATEDIR: tempDirectory() };
  const { values } = loadManagerConfig({ env: { ...defaults, ...env } });
  const manager = createManager(
    { ...values, ServerPort: -1, AdminPort: -1, WebhookPort: -1 },
    {
      env,
      datastore: { type: "file", directory: tempDirectory() },
      clock,
      random: testRandom,
      logger: silentLogger,
      metrics: createMetrics(),
      health: new HealthAggregator(clock),
      ...dependencies,
    },
  );
  return manager;
}
export { recordSuite } from "./record-suite.ts";
export { flow, ms, pod, RecordRig } from "./record-rig.ts";
