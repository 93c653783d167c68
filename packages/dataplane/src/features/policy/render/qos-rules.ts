import type { Direction } from "@bulrush/model";
import type { ChainState } from "@bulrush/nftables";
import type { DataplaneWorkloadEndpoint } from "@bulrush/proto";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { chain, commented, rule } from "./layer.ts";
import { dropAs } from "./named-drop.ts";
import { connectionLimitChain } from "./names.ts";
import { clearMark, equals, marked, meta, setMark } from "./statements.ts";

const LAYER = "filter";

export interface PacketRate {
  readonly perSecond: number;
  readonly burst: number;
}

/** A workload's packet rate and connection limits in one direction. An absent field means unlimited. */
export interface QosLimits {
  readonly packets?: PacketRate;
  readonly connections?: number;
}

/** The default burst of nft's `limit` statement, in packets. */
const DEFAULT_BURST = 5;

export function qosLimits(controls: DataplaneWorkloadEndpoint["qos_controls"], direction: Direction): QosLimits {
  const perSecond = controls?.[`${direction}PacketRate`] ?? 0;
  const connections = controls?.[`${direction}MaxConnections`] ?? 0;
  const burst = controls?.[`${direction}PacketBurst`] ?? DEFAULT_BURST;
  return {
    ...(perSecond > 0 ? { packets: { perSecond, burst } } : {}),
    ...(connections > 0 ? { connections } : {}),
  };
}

/**
 * Renders the chain that enforces a workload's connection limit. Excess TCP connections are reset, and other protocols
 * are denied. Established flows never reach this chain.
 *
 * Each connlimit rule keeps its own count, so a single rule checks the limit and stores the result in a mark bit.
 * Rewriting that rule would reset the count, so it lives outside the endpoint chain.
 */
export function renderConnectionLimit(
  interfaceName: string,
  direction: Direction,
  connections: number,
  config: DataplaneConfig,
): ChainState {
  const { scratch0 } = config.marks;
  return chain(LAYER, connectionLimitChain(direction, interfaceName), [
    rule(clearMark(scratch0)),
    rule({ kind: "connlimit", count: connections, over: true }, setMark(scratch0)),
    commented(
      "Connection limit",
      marked(scratch0),
      equals(meta("l4proto"), "tcp"),
      ...dropAs("connection-limit", "reset"),
    ),
    commented("Connection limit", marked(scratch0), ...dropAs("connection-limit", "deny")),
  ]);
}
