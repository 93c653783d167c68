import { randomUUID } from "node:crypto";
import { systemClock } from "@bulrush/base";
import { createMetrics, HealthAggregator, silentLogger } from "@bulrush/runtime";
import { testRandom } from "@bulrush/testkit";
import { loadTyphaConfig, RANDOM_PORT } from "../config/load-typha-config.ts";
import { createTypha, type Typha, type TyphaDependencies } from "../create-typha.ts";

export { TYPHA_TABLE } from "../config/typha-table.ts";
export { deploymentTarget } from "../scale/scale-target.ts";
export { Scaler } from "../scale/scaler.ts";
export { silentLogger, type Typha };

export interface TestTypha {
  readonly typha: Typha;
  readonly health: HealthAggregator;
  readonly port: number;
  readonly adminPort: number;
}

/** Starts a Typha in this process on free ports, and resolves once it listens. The caller stops it. */
export async function startTestTypha(
  dependencies: Partial<TyphaDependencies> & Pick<TyphaDependencies, "openDatastore">,
  env: Readonly<Record<string, string>> = {},
): Promise<TestTypha> {
  const { clock = systemClock({ keepAlive: true }), health = new HealthAggregator(clock) } = dependencies;
  const { values } = loadTyphaConfig({
    env: { TYPHA_SERVERHOST: "127.0.0.1", TYPHA_SHUTDOWNTIMEOUTSECS: "0.1", ...env },
  });
  const defaults = { random: testRandom, newEpoch: randomUUID, logger: silentLogger, serverName: "typha-1" };
  const config = { ...values, ServerPort: RANDOM_PORT, AdminPort: RANDOM_PORT };
  const typha = createTypha(config, { ...defaults, clock, health, metrics: createMetrics(), ...dependencies });
  typha.start();
  const [{ port }, admin] = await Promise.all([typha.listening, typha.adminListening]);
  return { typha, health, port, adminPort: admin?.port ?? 0 };
}
