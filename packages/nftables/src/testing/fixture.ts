import type { MapShape, SetShape, TableRef } from "../operation.ts";
import type { BaseChain, RuleState } from "../state.ts";
import type { Statement, Verdict } from "../statement.ts";
import type { Transaction } from "../transaction.ts";

export const T: TableRef = { family: "ip", name: "t" };
export const HASH: SetShape = { name: "hash", key: ["ipv4_addr"], interval: false };
export const NETS: SetShape = { name: "nets", key: ["ipv4_addr"], interval: true };
export const SIZED: SetShape = { name: "sized", key: ["ipv4_addr"], interval: false, size: 2 };
export const PORTS: SetShape = { name: "ports", key: ["ipv4_addr", "inet_proto", "inet_service"], interval: false };
export const MAP: MapShape = { name: "map", key: "ifname" };
export const INPUT: BaseChain = { type: "filter", hook: "input", priority: 0, policy: "accept" };
export const OUTPUT: BaseChain = { type: "filter", hook: "output", priority: 0, policy: "accept" };

function rule(...statements: readonly Statement[]): RuleState {
  return { statements };
}

function verdict(value: Verdict): RuleState {
  return rule({ kind: "verdict", verdict: value });
}

export function inSet(name: string): RuleState {
  return rule({
    kind: "match",
    left: { kind: "payload", field: "ip saddr" },
    op: "==",
    right: { kind: "set", name },
  });
}

export const VMAP: RuleState = rule({ kind: "vmap", key: { kind: "meta", key: "iifname" }, map: "map" });
export function jump(chain: string): RuleState {
  return verdict({ kind: "jump", chain });
}
export const ACCEPT: RuleState = verdict({ kind: "accept" });

export type Build = (transaction: Transaction) => void;

/** A test transaction and the result that both the real kernel and the in-memory nftables fake must produce. */
export interface ComplianceCase {
  readonly name: string;
  /** A setup transaction, which runs after table `t` is created. */
  readonly before?: Build;
  readonly run: Build;
  /** The expected failures, each as "index errno". Absent if the transaction must succeed. */
  readonly fails?: readonly string[];
  /** Whether the transaction must succeed without changing the ruleset or its generation. */
  readonly isNoop?: boolean;
}
