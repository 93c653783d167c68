import { type CalcGraphConfig, guardLimits, probeGraphConfig, probeSettings } from "@bulrush/calc";
import { type FelixConfig, type LoadedConfig, loadFelixConfig } from "@bulrush/config";
import { type Budget, DEFAULT_BUDGET } from "@bulrush/convert";
import type { Update } from "@bulrush/model";

/**
 * Returns the settings and the graph configuration of a new agent on `hostname` with `overrides` in its environment.
 */
export function agentConfigFor(
  updates: readonly Update[],
  hostname: string,
  overrides: ReadonlyMap<string, string> = new Map(),
  budget: Budget = DEFAULT_BUDGET,
): LoadedConfig<FelixConfig> & { readonly graph: Partial<CalcGraphConfig> } {
  const probe = probeSettings(updates, hostname);
  const env = Object.fromEntries([...overrides].map(([name, text]) => [`FELIX_${name.toUpperCase()}`, text]));
  const loaded = loadFelixConfig({ env: { ...env, FELIX_FELIXHOSTNAME: hostname }, layers: probe.layers });
  const { graph } = probeGraphConfig(probe, loaded.values);
  return { ...loaded, graph: { ...graph, limits: guardLimits(budget, DEFAULT_BUDGET) } };
}
