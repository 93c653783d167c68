/**
 * The table `calico-hold` queues the packets of starting pods. A queue only delays a packet: once released, it meets the
 * same rules as any other.
 *
 *     pod ─> prerouting ─────────────> conntrack, DNAT, policy ─> postrouting ────────────────> other node
 *            queued unless the                                    queued while the pod's
 *            pod is open                                          address is unpublished
 *
 * The first queue precedes conntrack, because parallel A and AAAA queries would otherwise race for one entry. It is
 * bypassed while no agent runs; policy then drops the packets of unknown pods. The second queue follows DNAT, so it
 * sees a Service's backend. It is never bypassed.
 */
import type { Family } from "@bulrush/ip";
import type { BaseChain, RuleState, Statement } from "@bulrush/nftables";
import type { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import type { QueueStatement } from "../../config/kernel-features.ts";
import { BRIDGED_ICMPV6 } from "../policy/render/bridge-chains.ts";
import { rule } from "../policy/render/layer.ts";
import { dropAs } from "../policy/render/named-drop.ts";
import {
  ACCEPT,
  address,
  addressKey,
  equals,
  established,
  fibType,
  goto,
  icmpv6Types,
  inInterfaces,
  inNet,
  inSet,
  match,
  meta,
  notInSet,
  setElements,
  verdict,
} from "../policy/render/statements.ts";

/** The NFQUEUE number. It is arbitrary, and next to that of the DNS queue. */
export const HOLD_QUEUE = 25_354;

/** Hook priorities: before the raw chains, and between policy and source NAT. */
const PRIORITY = { prerouting: -310, postrouting: 50 } as const;
/** Bounds the work that pods with unpublished addresses can cause. Their further packets are dropped. */
const UNPUBLISHED_LIMIT: Statement = { kind: "limit", rate: 1000, unit: "second", burst: 200, over: false };
const FAMILIES = [4, 6] as const;
const ALLOW = verdict(ACCEPT);
const NEIGHBOR_DISCOVERY = rule(...icmpv6Types(BRIDGED_ICMPV6), ALLOW);

/** The interfaces and addresses that decide which packets are queued. Addresses are of both families. */
export interface HoldScope {
  /** Interfaces whose packets are not queued on arrival. */
  readonly openInterfaces: readonly string[];
  /** Addresses of the bridged pods whose packets are not queued on arrival from one of `bridges`. */
  readonly openAddresses: readonly string[];
  /** The CIDRs behind bridged pods. Their packets are not queued either. */
  readonly subnets: readonly string[];
  readonly bridges: readonly string[];
  /** A packet is from a pod if its interface is listed here or has one of `prefixes`, or its source is in `podCidrs`. */
  readonly podInterfaces: readonly string[];
  readonly prefixes: readonly string[];
  readonly podCidrs: readonly string[];
  /** Addresses of local pods that other nodes do not know yet. */
  readonly unpublished: readonly string[];
  /** Addresses of all local pods that have rules. */
  readonly local: readonly string[];
  /** Disjoint CIDRs that cover the other nodes and their pods, or `undefined` to assume that any address may be one. */
  readonly remote: readonly string[] | undefined;
  /** The host's own addresses. Set only if the kernel cannot look them up. */
  readonly host?: readonly string[] | undefined;
}

/** Renders the table. Without `queue`, it only drops the traffic between unpublished addresses and other nodes. */
export function renderHoldTable(table: DesiredTable, scope: HoldScope, queue: QueueStatement | undefined): void {
  setBaseChain(table, "prerouting", queue && arrivalRules(table, scope, queue));
  const isNeeded = queue !== undefined || scope.unpublished.length > 0;
  setBaseChain(table, "postrouting", isNeeded ? departureRules(table, scope, queue) : undefined);
}

/** Removes the rules, so that no packet is queued or dropped. */
export function clearHoldTable(table: DesiredTable): void {
  setBaseChain(table, "prerouting", undefined);
  setBaseChain(table, "postrouting", undefined);
}

/** Renders the rules that queue packets from pods, except those by which an interface configures itself. */
function arrivalRules(table: DesiredTable, scope: HoldScope, queue: QueueStatement): RuleState[] {
  const from = (name: string, interfaces: readonly string[]): Statement => {
    table.replaceSet(name, "ifname", false, interfaces);
    return inSet(meta("iifname"), name);
  };
  const sourceIn = (name: string, nets: readonly string[], isInterval: boolean): Statement[] =>
    FAMILIES.map((family) => inSet(address("src", family), addressSet(table, name, family, nets, isInterval)));
  const fromBridge = from("bridges", scope.bridges);
  const fromPod = [
    ...scope.prefixes.map(inInterfaces),
    from("pod-interfaces", scope.podInterfaces),
    ...sourceIn("pod-cidrs", scope.podCidrs, true),
  ];
  return [
    rule(from("open-interfaces", scope.openInterfaces), ALLOW),
    ...sourceIn("open-addresses", scope.openAddresses, false).map((source) => rule(fromBridge, source, ALLOW)),
    ...sourceIn("subnets", scope.subnets, true).map((source) => rule(fromBridge, source, ALLOW)),
    rule(equals(address("src", 4), "0.0.0.0"), ALLOW),
    rule(inNet(address("src", 6), "fe80::/10"), ALLOW),
    NEIGHBOR_DISCOVERY,
    ...fromPod.map((source) => rule(source, queue)),
  ];
}

/** Renders the rules for new connections between an unpublished address and another node, in either direction. */
function departureRules(table: DesiredTable, scope: HoldScope, queue: QueueStatement | undefined): RuleState[] {
  const wait = [
    ...(queue ? [rule(UNPUBLISHED_LIMIT, { ...queue, bypass: false })] : []),
    rule(...dropAs("unpublished-address")),
  ];
  table.registerChain("unpublished", () => ({ name: "unpublished", rules: wait }));
  const rules = FAMILIES.flatMap((family) => {
    const unpublished = addressSet(table, "unpublished", family, scope.unpublished, false);
    const local = addressSet(table, "local", family, scope.local, false);
    const remote = scope.remote && addressSet(table, "remote", family, scope.remote, true);
    const notFromHost =
      scope.host === undefined
        ? match(fibType("saddr"), "!=", { kind: "value", value: "local" })
        : notInSet(address("src", family), addressSet(table, "host", family, scope.host, false));
    return (["dst", "src"] as const).map((peer) =>
      rule(
        inSet(address(peer === "dst" ? "src" : "dst", family), unpublished),
        notInSet(address(peer, family), local),
        ...(remote === undefined ? [] : [inSet(address(peer, family), remote)]),
        notFromHost,
        goto("unpublished"),
      ),
    );
  });
  return [rule(established(), ALLOW), NEIGHBOR_DISCOVERY, ...rules];
}

function setBaseChain(table: DesiredTable, hook: keyof typeof PRIORITY, rules: readonly RuleState[] | undefined): void {
  const base: BaseChain = { type: "filter", hook, priority: PRIORITY[hook], policy: "accept" };
  if (rules === undefined) table.unregisterBaseChain(hook);
  else table.registerBaseChain({ name: hook, base, rules });
}

/** Fills a set with the addresses or CIDRs of one family, and returns its name. */
function addressSet(
  table: DesiredTable,
  prefix: string,
  family: Family,
  nets: readonly string[],
  isInterval: boolean,
): string {
  const name = `${prefix}-v${family}`;
  table.replaceSet(name, addressKey(family), isInterval, setElements(nets, family));
  return name;
}
