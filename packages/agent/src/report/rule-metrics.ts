import { busiest, readRuleCounters } from "@bulrush/dataplane";
import type { NftConnection } from "@bulrush/nftables";
import type { Logger, Metrics } from "@bulrush/runtime";

/** Limits the cardinality of rule metrics. Further rules are summed into one "(others)" series per direction. */
const MAX_RULES = 1000;

/**
 * Registers per-rule packet and byte counters, which are read from the kernel on each scrape and omitted if the read
 * fails. Returns a function that closes the netlink connection.
 */
export function registerRuleMetrics(metrics: Metrics, logger: Logger, open: () => NftConnection): () => void {
  let nft: NftConnection | undefined;
  let counters: ReturnType<typeof busiest> = [];
  // Each scrape reads the rule counters from the kernel once, for the packet metric. The byte metric reuses the result.
  const refresh = (): void => {
    try {
      nft ??= open();
      counters = busiest(readRuleCounters(nft), MAX_RULES);
    } catch (error) {
      logger.warn("Failed to read rule counters", { error });
      counters = [];
    }
  };
  const labels = ["tier", "policy", "direction", "rule"] as const;
  for (const unit of ["packets", "bytes"] as const)
    metrics.counterFamilyFrom(
      { name: `bulrush_rule_${unit}_total`, help: `Number of ${unit} matched by each policy or profile rule`, labels },
      () => {
        if (unit === "packets") refresh();
        return counters.map(
          ({ direction, policy, rule, tier, ...values }) =>
            [{ tier, policy, direction, rule }, Number(values[unit])] as const,
        );
      },
    );
  return () => nft?.close();
}
