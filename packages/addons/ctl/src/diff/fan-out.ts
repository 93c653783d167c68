/** The part of `diff --live` that forecasts what a change costs the fan-out. It never affects the exit code. */
import { messageOf, pluralize, printable } from "@bulrush/base";
import { forecastScopes, type ScopeForecast } from "@bulrush/calc";
import type { CommandIo } from "../cli/io.ts";
import { reportWarnings } from "../cli/report.ts";
import type { EvaluatedState } from "../input/cluster-state.ts";
import { findDatastore } from "../standalone/find-host.ts";

/** Growth is notable from this number of keys, if it is also this share of the scope. */
const NOTABLE_KEYS = 100;
const NOTABLE_SHARE = 0.1;

/** Returns undefined unless the whole cluster was read. A failure is only a warning. */
export async function forecastFanOut(
  before: EvaluatedState,
  after: EvaluatedState,
  io: CommandIo,
): Promise<ScopeForecast | undefined> {
  if (before.unread !== undefined || before.hasUnreadableFiles) return undefined;
  try {
    const { type } = await findDatastore(io);
    return forecastScopes(before.updates, after.updates, type === "kubernetes");
  } catch (error) {
    await reportWarnings([`Cannot forecast which nodes the change reaches: ${messageOf(error)}`], io);
    return undefined;
  }
}

/** Returns a paragraph that follows other output, or "" if the change reaches no node. */
export function fanOutText(forecast: ScopeForecast | undefined, quote: (name: string) => string = printable): string {
  if (forecast === undefined || forecast.reachedNodes === 0) return "";
  const { nodes, reachedNodes, largestGrowth: growth } = forecast;
  const reach = `The change reaches ${reachedNodes} of ${pluralize(nodes, "node")}.`;
  if (growth === null || growth.addedKeys < Math.max(NOTABLE_KEYS, NOTABLE_SHARE * growth.keys)) return `\n${reach}\n`;
  const { node, keys, addedKeys } = growth;
  return `\n${reach} The scope of ${quote(node)} grows the most: by ${addedKeys} keys, from ${keys} to ${keys + addedKeys}.\n`;
}
