/**
 * The tables `calico-hold` queue the packets of starting pods. A queue only delays a packet: once released, it meets the
 * same rules as any other.
 *
 *     pod ─> prerouting ──────────> bridge port rules, conntrack, policy ─> postrouting ──────────────> other node
 *            queued unless the                                              queued while the address is
 *            interface is open                                              unpublished; else dropped
 *
 * The first queue precedes conntrack, because parallel A and AAAA queries would otherwise race for one entry. It is
 * bypassed while no agent runs; policy then drops the packets of unknown pods. The second queue follows DNAT, so it
 * sees a Service's backend. It is never bypassed.
 */
import type { Family } from "@bulrush/ip";
import type { BaseChain, KeyField, RuleState, Statement } from "@bulrush/nftables";
import type { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import type { QueueStatement } from "../../kernel/nftables/probe.ts";
import { BRIDGED_ICMPV6 } from "../policy/render/bridge-chains.ts";
import { rule } from "../policy/render/layer.ts";
import {
  ACCEPT,
  address,
  addressKey,
  COUNTER,
  DROP,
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
  payload,
  setElements,
  verdict,
} from "../policy/render/statements.ts";

/** The NFQUEUE number. It is arbitrary, and next to that of the DNS queue. */
export const HOLD_QUEUE = 25_354;

/** Hook priorities: before the raw chains, before the bridge table, and between policy and source NAT. */
const PRIORITY = { inet: -310, bridge: -210, postrouting: 50 } as const;
/** Bounds the work that pods with unpublished addresses can cause. Their further packets are dropped. */
const UNPUBLISHED_LIMIT: Statement = { kind: "limit", rate: 1000, unit: "second", burst: 200, over: false };
const FAMILIES = [4, 6] as const;
const ALLOW = verdict(ACCEPT);

/** The interfaces and addresses that decide which packets are queued. Addresses are of both families. */
export interface HoldScope {
  /** Interfaces and bridge ports whose packets are never queued on arrival. */
  readonly open: readonly string[];
  /** Pod interfaces. Like those with one of `prefixes`, or that use one of `podCidrs`, they are queued unless open. */
  readonly podInterfaces: readonly string[];
  readonly prefixes: readonly string[];
  readonly podCidrs: readonly string[];
  /** Addresses of local pods that other nodes do not know yet. */
  readonly unpublished: readonly string[];
  /** Addresses of all local pods that have rules. */
  readonly local: readonly string[];
  /** Disjoint CIDRs that cover the other nodes and their pods, or `undefined` to assume that any address may be one. */
  readonly remote: readonly string[] | undefined;
}

/** Renders the `inet` table. Without `queue`, it only drops the traffic of unpublished addresses. */
export function renderInetHold(table: DesiredTable, scope: HoldScope, queue: QueueStatement | undefined): void {
  setBaseChain(table, "prerouting", PRIORITY.inet, queue && arrivalRules(table, scope, queue));
  const wait = [...(queue ? [rule(UNPUBLISHED_LIMIT, { ...queue, bypass: false })] : []), rule(COUNTER, verdict(DROP))];
  table.registerChain("unpublished", () => ({ name: "unpublished", rules: wait }));
  const rules = FAMILIES.flatMap((family) => {
    const unpublished = addressSet(table, "unpublished", family, scope.unpublished);
    const local = addressSet(table, "local", family, scope.local);
    const remote = scope.remote && addressSet(table, "remote", family, scope.remote, true);
    return (["dst", "src"] as const).map((peer) =>
      rule(
        inSet(address(peer === "dst" ? "src" : "dst", family), unpublished),
        notInSet(address(peer, family), local),
        ...(remote === undefined ? [] : [inSet(address(peer, family), remote)]),
        match(fibType("saddr"), "!=", { kind: "value", value: "local" }),
        goto("unpublished"),
      ),
    );
  });
  // Removing a base chain makes the kernel drop every queued packet, so with a queue, the chain stays.
  const isNeeded = queue !== undefined || scope.unpublished.length > 0;
  const exempt = [rule(established(), ALLOW), rule(...icmpv6Types(BRIDGED_ICMPV6), ALLOW)];
  setBaseChain(table, "postrouting", PRIORITY.postrouting, isNeeded ? [...exempt, ...rules] : undefined);
}

/**
 * Renders the `bridge` table. Bridged packets must wait before the rules of their port, which are the only ones that
 * can tell whether the source address is the sender's own.
 */
export function renderBridgeHold(table: DesiredTable, scope: HoldScope, queue: QueueStatement | undefined): void {
  setBaseChain(table, "prerouting", PRIORITY.bridge, queue && arrivalRules(table, { ...scope, prefixes: [] }, queue));
}

/** Renders the rules that queue IP packets from pods, except those by which an interface configures itself. */
function arrivalRules(table: DesiredTable, scope: HoldScope, queue: QueueStatement): RuleState[] {
  const is = (family: Family): Statement =>
    table.family === "bridge"
      ? equals(payload("ether type"), family === 4 ? "ip" : "ip6")
      : equals(meta("nfproto"), `ipv${family}`);
  const fromPod = (family: Family): Statement[] => [
    ...scope.prefixes.map(inInterfaces),
    inSet(meta("iifname"), fillSet(table, "pod-interfaces", "ifname", scope.podInterfaces)),
    inSet(address("src", family), addressSet(table, "pod-cidrs", family, scope.podCidrs, true)),
  ];
  return [
    rule(inSet(meta("iifname"), fillSet(table, "open", "ifname", scope.open)), ALLOW),
    rule(is(4), equals(address("src", 4), "0.0.0.0"), ALLOW),
    rule(is(6), inNet(address("src", 6), "fe80::/10"), ALLOW),
    rule(is(6), ...icmpv6Types(BRIDGED_ICMPV6), ALLOW),
    ...FAMILIES.flatMap((family) => fromPod(family).map((source) => rule(is(family), source, queue))),
  ];
}

function setBaseChain(
  table: DesiredTable,
  hook: BaseChain["hook"],
  priority: number,
  rules: readonly RuleState[] | undefined,
): void {
  if (rules === undefined) table.unregisterBaseChain(hook);
  else table.registerBaseChain({ name: hook, base: { type: "filter", hook, priority, policy: "accept" }, rules });
}

/** Fills a set with the addresses or CIDRs of one family, and returns its name. */
function addressSet(
  table: DesiredTable,
  name: string,
  family: Family,
  nets: readonly string[],
  isInterval = false,
): string {
  return fillSet(table, `${name}-v${family}`, addressKey(family), setElements(nets, family), isInterval);
}

function fillSet(
  table: DesiredTable,
  name: string,
  key: KeyField,
  elements: readonly string[],
  isInterval = false,
): string {
  table.replaceSet(name, key, isInterval, elements);
  return name;
}
