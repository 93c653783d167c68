/**
 * Rules in the iptables-nft filter table that let policed traffic through the host's own firewall.
 *
 * A packet must pass every table, so an accept in Bulrush's table cannot override Docker's or ufw's drop policy. For
 * the same reason, these rules do not bypass network policy: Bulrush's table still drops what policy denies.
 */
import type { Family } from "@bulrush/ip";
import { type RuleState, ruleKey, type Statement, type TableReadback, Transaction } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { rule } from "../policy/render/layer.ts";
import {
  ACCEPT,
  COUNTER,
  inInterfaces,
  isProtocol,
  jump,
  outInterfaces,
  verdict,
} from "../policy/render/statements.ts";
import type { Topology } from "../policy/render/topology.ts";
import { isFelixChain, isFelixRule, jumpTarget, OWN_CHAIN_PREFIX } from "./felix-rules.ts";

const BASE_CHAINS = ["INPUT", "FORWARD", "OUTPUT"] as const;
type BaseChainName = (typeof BASE_CHAINS)[number];

/** The accept rules for each base chain, and whether they go after the host's rules in INPUT and OUTPUT. */
export type AcceptRules = Readonly<Record<BaseChainName, readonly RuleState[]>> & { readonly append: boolean };

export const NO_ACCEPT_RULES: AcceptRules = { INPUT: [], FORWARD: [], OUTPUT: [], append: false };

const IPIP = 4;
/** Matches the canonical text of a rule that drops or rejects, natively or with the iptables REJECT target. */
const DROPS = new RegExp(
  `\\bimmediate 0 drop\\b|\\breject\\b|\\bunknown target 0x\\w*${Buffer.from("REJECT").toString("hex")}`,
);

/**
 * Returns rules that accept the workload and tunnel traffic that Felix accepts in iptables mode. They use only matches
 * that every version of iptables-nft can list, because kube-proxy and Docker stop working on a table that it cannot.
 */
export function acceptRules(
  config: DataplaneConfig,
  { ipip, vxlan }: Pick<Topology, "ipip" | "vxlan">,
  family: Family,
): AcceptRules {
  const accept = (matches: readonly Statement[]): RuleState[] =>
    matches.map((match) => rule(match, COUNTER, verdict(ACCEPT)));
  const tunnels: Statement[] = [];
  if (ipip && family === 4) tunnels.push(isProtocol(IPIP));
  const canMatchPort = !config.missingFeatures.has("xt-udp");
  if (canMatchPort && vxlan[family]) tunnels.push({ kind: "xt-udp", port: config.VXLANPort });
  if (canMatchPort && config.wireguard[family]) tunnels.push({ kind: "xt-udp", port: config.wireguardPort[family] });
  const fromWorkloads = config.InterfacePrefix.map(inInterfaces);
  const toHost = config.DefaultEndpointToHostAction === "RETURN" ? [] : fromWorkloads;
  const append = config.ChainInsertMode === "Append";
  // With RETURN, the operator has chosen to let the host firewall decide on the traffic that policy allows. As in
  // Felix, DefaultEndpointToHostAction=ACCEPT is not subject to that choice.
  if (config.NftablesFilterAllowAction === "RETURN")
    return { ...NO_ACCEPT_RULES, INPUT: accept(config.DefaultEndpointToHostAction === "ACCEPT" ? toHost : []), append };
  return {
    INPUT: accept([...tunnels, ...toHost]),
    FORWARD: accept([...fromWorkloads, ...config.InterfacePrefix.map(outInterfaces)]),
    OUTPUT: accept(tunnels),
    append,
  };
}

type Chains = TableReadback["chains"];

/**
 * True if one of `rules`, or a chain that they lead to, might drop a packet. The chains of Felix and Kubernetes do not
 * count, because they drop only traffic that is not meant to pass.
 */
function mayDrop(chains: Chains, rules: readonly { readonly key: string }[]): boolean {
  const reachable = new Set([rules]);
  for (const candidates of reachable)
    for (const candidate of candidates) {
      if (DROPS.test(candidate.key)) return true;
      const target = jumpTarget(candidate);
      const next = isFelixChain(target) || target.startsWith("KUBE-") ? undefined : chains.get(target);
      if (next !== undefined) reachable.add(next.rules);
    }
  return false;
}

/** Returns the base chains of a filter table in which the host firewall might drop a packet. */
export function droppingChains({ chains }: TableReadback): BaseChainName[] {
  return BASE_CHAINS.filter((name) => {
    const chain = chains.get(name);
    return chain !== undefined && (chain.base?.policy === "drop" || mayDrop(chains, chain.rules));
  });
}

/**
 * Returns a transaction that gives each dropping base chain of a filter table its accept rules, in a chain of their
 * own, and removes them from the other base chains. A new jump takes the position of Felix's last rule, so the host's
 * rules keep their precedence. Like Felix's, a jump that belongs at the top of INPUT or OUTPUT returns there if the
 * host inserts a dropping rule ahead of it. Run this transaction ahead of the removal of Felix's rules.
 */
export function planAcceptRules(table: TableReadback, desired: AcceptRules): Transaction {
  const ref = { family: table.family, name: table.name };
  const transaction = new Transaction();
  const dropping = droppingChains(table);
  for (const base of BASE_CHAINS) {
    const name = `${OWN_CHAIN_PREFIX}${base}`;
    const actual = table.chains.get(name)?.rules;
    const baseRules = table.chains.get(base)?.rules ?? [];
    const jumps = baseRules.filter((candidate) => jumpTarget(candidate) === name);
    if (desired[base].length === 0 || !dropping.includes(base)) {
      for (const { handle } of jumps) transaction.deleteRule(ref, base, handle);
      if (actual !== undefined) transaction.flushChain(ref, name).deleteChain(ref, name);
      continue;
    }
    if (actual?.map(({ key }) => key).join() !== desired[base].map((wanted) => ruleKey(wanted, ref.family)).join()) {
      transaction.addChain(ref, name).flushChain(ref, name);
      for (const wanted of desired[base]) transaction.addRule(ref, name, wanted);
    }
    const top = base === "FORWARD" || desired.append ? undefined : baseRules[0];
    const felix = baseRules.findLast(isFelixRule);
    if (jumps[0] !== undefined) {
      if (top === undefined || !mayDrop(table.chains, baseRules.slice(0, baseRules.indexOf(jumps[0])))) continue;
      for (const { handle } of jumps) transaction.deleteRule(ref, base, handle);
    }
    transaction.addRule(ref, base, rule(COUNTER, jump(name)), (felix ?? top)?.handle);
  }
  return transaction;
}
