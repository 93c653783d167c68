import type { RuleState, Statement } from "@bulrush/nftables";
import type { FlowSource } from "../../../api/flow-record.ts";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { FLOW_LOG_GROUPS, formatFlowPrefix } from "./flow-prefix.ts";
import { rule } from "./layer.ts";

/** Packets per second that one rule may send to the flow log. Policy still applies to the unlogged excess. */
const PER_SECOND = 10;
const BURST = 50;
/** Bytes copied from each logged packet: enough for the headers, including IPv6 extension headers. */
const SNAP_BYTES = 128;

/**
 * Renders the NFLOG rule that precedes a Deny or Log rule, or nothing if flow logs are disabled. It is a separate rule
 * because a rate limit inside a Deny rule would let excess packets through.
 */
export function flowLogRules(
  condition: readonly Statement[],
  source: FlowSource,
  { packetLog }: Pick<DataplaneConfig, "packetLog">,
): RuleState[] {
  if (!packetLog) return [];
  const limit: Statement = { kind: "limit", rate: PER_SECOND, unit: "second", burst: BURST, over: false };
  const group = FLOW_LOG_GROUPS[source.direction];
  const prefix = formatFlowPrefix(source);
  return [rule(...condition, limit, { kind: "nflog", group, prefix, snaplen: SNAP_BYTES })];
}
