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
import { isDeepStrictEqual } from "node:util";
import type { Family } from "@bulrush/ip";
import type { BaseChain, RuleState, Statement } from "@bulrush/nftables";
import type { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import type { QueueStatement } from "../../config/kernel-features.ts";
import { BRIDGED_ICMPV6 } from "../policy/render/bridge-chains.ts";
import { rule } from "../policy/render/layer.ts";
import { dropAs } from "../policy/render/named-drop.ts";
import { CLOSES } from "../policy/render/recheck/tcp.ts";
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

/** The inputs of the table's rules. All other inputs change only the elements of its sets. */
interface Shape {
  readonly queue: QueueStatement | undefined;
  readonly prefixes: readonly string[];
  readonly checksDepartures: boolean;
  readonly hasRemote: boolean;
  readonly hasHost: boolean;
}

/** Maintains the table. A pod that comes or goes changes only its sets. */
export class HoldTable {
  readonly #table: DesiredTable;
  #shape: Shape | undefined;

  constructor(table: DesiredTable) {
    this.#table = table;
  }

  /** Renders the table. Without `queue`, it only drops the traffic between unpublished addresses and other nodes. */
  update(scope: HoldScope, queue: QueueStatement | undefined): void {
    const table = this.#table;
    fillSets(table, scope);
    const shape: Shape = {
      queue,
      prefixes: scope.prefixes,
      checksDepartures: queue !== undefined || scope.unpublished.length > 0,
      hasRemote: scope.remote !== undefined,
      hasHost: scope.host !== undefined,
    };
    if (isDeepStrictEqual(shape, this.#shape)) return;
    this.#shape = shape;
    table.registerChain("unpublished", () => ({ name: "unpublished", rules: waitRules(queue) }));
    setBaseChain(table, "prerouting", queue && arrivalRules(scope.prefixes, queue));
    setBaseChain(table, "postrouting", shape.checksDepartures ? departureRules(shape) : undefined);
  }

  /** Removes the rules, so that no packet is queued or dropped. */
  clear(): void {
    this.#shape = undefined;
    setBaseChain(this.#table, "prerouting", undefined);
    setBaseChain(this.#table, "postrouting", undefined);
  }
}

function fillSets(table: DesiredTable, scope: HoldScope): void {
  table.replaceSet("bridges", "ifname", false, scope.bridges);
  table.replaceSet("pod-interfaces", "ifname", false, scope.podInterfaces);
  table.replaceSet("open-interfaces", "ifname", false, scope.openInterfaces);
  const addressSets = [
    ["pod-cidrs", scope.podCidrs, true],
    ["open-addresses", scope.openAddresses, false],
    ["subnets", scope.subnets, true],
    ["unpublished", scope.unpublished, false],
    ["local", scope.local, false],
    ["remote", scope.remote, true],
    ["host", scope.host, false],
  ] as const;
  for (const [name, nets, isInterval] of addressSets) {
    if (nets === undefined) continue;
    for (const family of FAMILIES)
      table.replaceSet(addressSet(name, family), addressKey(family), isInterval, setElements(nets, family));
  }
}

/** Renders the rules that queue packets from pods, except those by which an interface configures itself. */
function arrivalRules(prefixes: readonly string[], queue: QueueStatement): RuleState[] {
  const from = (name: string): Statement => inSet(meta("iifname"), name);
  const sourceIn = (name: string): Statement[] =>
    FAMILIES.map((family) => inSet(address("src", family), addressSet(name, family)));
  const fromPod = [...prefixes.map(inInterfaces), from("pod-interfaces"), ...sourceIn("pod-cidrs")];
  return [
    rule(from("open-interfaces"), ALLOW),
    ...sourceIn("open-addresses").map((source) => rule(from("bridges"), source, ALLOW)),
    ...sourceIn("subnets").map((source) => rule(from("bridges"), source, ALLOW)),
    rule(equals(address("src", 4), "0.0.0.0"), ALLOW),
    rule(inNet(address("src", 6), "fe80::/10"), ALLOW),
    NEIGHBOR_DISCOVERY,
    // A pod whose endpoint is deleted would be gone before the queue released its close.
    rule(...CLOSES, ALLOW),
    ...fromPod.map((source) => rule(source, queue)),
  ];
}

function waitRules(queue: QueueStatement | undefined): RuleState[] {
  const drop = rule(...dropAs("unpublished-address"));
  return queue ? [rule(UNPUBLISHED_LIMIT, { ...queue, bypass: false }), drop] : [drop];
}

/** Renders the rules for new connections between an unpublished address and another node, in either direction. */
function departureRules({ hasHost, hasRemote }: Shape): RuleState[] {
  const rules = FAMILIES.flatMap((family) => {
    const notFromHost = hasHost
      ? notInSet(address("src", family), addressSet("host", family))
      : match(fibType("saddr"), "!=", { kind: "value", value: "local" });
    return (["dst", "src"] as const).map((peer) =>
      rule(
        inSet(address(peer === "dst" ? "src" : "dst", family), addressSet("unpublished", family)),
        notInSet(address(peer, family), addressSet("local", family)),
        ...(hasRemote ? [inSet(address(peer, family), addressSet("remote", family))] : []),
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

function addressSet(prefix: string, family: Family): string {
  return `${prefix}-v${family}`;
}
