import { type Family, familyOf } from "@bulrush/ip";
import type { ChainState, Operand, RuleState, Statement } from "@bulrush/nftables";
import type { ResolversUpdate } from "@bulrush/proto";
import { constantSet } from "../../kernel/nftables/constant-set.ts";
import type { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import type { QueueStatement } from "../../config/kernel-features.ts";
import { rule } from "../policy/render/layer.ts";
import { dropAs } from "../policy/render/named-drop.ts";
import {
  ACCEPT,
  address,
  addressKey,
  clearMark,
  equals,
  goto,
  inDirection,
  jump,
  match,
  meta,
  port,
  RETURN,
  setMark,
  verdict,
  withoutFlow,
} from "../policy/render/statements.ts";
import { matchNames } from "./name-filter.ts";

/** The NFQUEUE number. It is arbitrary, and far from the low numbers that other programs use by default. */
export const DNS_QUEUE = 25_353;
/** The queue for UDP lookups of names that no rule matches. It is short, and packets bypass it while it is full. */
export const BEST_EFFORT_QUEUE = 25_355;
/**
 * Up to these rates, UDP packets use {@link DNS_QUEUE} whatever name they ask for. `pod` applies to each address and
 * direction. Only inspection shows that a name is an alias of an allowed one, so a quiet pod's lookups must not bypass
 * the agent when a busy pod fills {@link BEST_EFFORT_QUEUE}.
 */
const RESERVED = {
  pod: { kind: "limit", rate: 5, unit: "second", burst: 50, over: false },
  node: { kind: "limit", rate: 100, unit: "second", burst: 400, over: false },
} as const;
/** Packets per second that one pod address can queue in each direction. */
const POD_LIMIT: Statement = { kind: "limit", rate: 2000, unit: "second", burst: 200, over: false };
/**
 * The UDP packets for allowed names that it can queue beyond {@link POD_LIMIT}, which a burst of other lookups may have
 * used up. Further packets are not inspected.
 */
const ALLOWED_NAMES_LIMIT: Statement = { kind: "limit", rate: 200, unit: "second", burst: 100, over: false };
const IS_UDP = equals(meta("l4proto"), "udp");
/**
 * Drops a resolver's TCP segments over the limit. If a SYN-ACK passed unseen, the bytes of its connection could
 * continue the stream of an earlier one at an offset that the pod chooses, and record data would be parsed as a reply.
 */
const DROP_TCP = { statements: [equals(meta("l4proto"), "tcp"), ...dropAs("dns-overload")] };

/**
 * Queries are queued after the reverse path check, so that no pod can use up another's limit, and before conntrack,
 * because holding the first packets of a flow makes parallel A and AAAA queries race for its entry. Replies are queued
 * after policy and after DNAT is undone. All hooks therefore see the resolver's address as the pod does. An untracked
 * reply counts only if the node itself sends it, as NodeLocal DNSCache does.
 */
const HOOKS = [
  { name: "queries", hook: "prerouting", priority: -250, resolver: "dst", state: [] },
  { name: "replies", hook: "postrouting", priority: 110, resolver: "src", state: [inDirection("reply")] },
  { name: "local-replies", hook: "output", priority: 110, resolver: "src", state: [withoutFlow()] },
] as const;

export type Resolvers = Omit<ResolversUpdate, "msg">;

/** Maintains the table that queues the DNS traffic of the selected pods, and marks the trusted replies. */
export class QueueTable {
  readonly #table: DesiredTable;
  readonly #trustedMark: number;
  #chains: readonly string[] = [];

  constructor(table: DesiredTable, trustedMark: number) {
    this.#table = table;
    this.#trustedMark = trustedMark;
  }

  /** Removes the table. */
  clear(): void {
    for (const { name } of HOOKS) this.#table.unregisterBaseChain(name);
    this.#setChains([]);
  }

  /**
   * @param queue The statement that sends a packet to {@link DNS_QUEUE}.
   * @param pods The addresses of the selected pods.
   * @param patterns The domain names in their rules.
   */
  update(queue: QueueStatement, pods: readonly string[], patterns: readonly string[], resolvers: Resolvers): void {
    const nameMatches = matchNames(this.#table, patterns);
    const ifAllowedName = (action: Statement): RuleState[] => nameMatches.map((matches) => rule(...matches, action));
    const selectQueue = [
      rule(equals(meta("l4proto"), "tcp"), queue),
      ...ifAllowedName(goto("must-inspect")),
      rule({ ...queue, queue: BEST_EFFORT_QUEUE }),
    ];
    const chains: ChainState[] = [
      { name: "reserved", rules: [rule(RESERVED.node, queue)] },
      { name: "select-queue", rules: selectQueue },
      { name: "must-inspect", rules: [rule(queue)] },
      { name: "accept-other-names", rules: [...ifAllowedName(verdict(RETURN)), rule(verdict(ACCEPT))] },
    ];
    const enqueue = [
      rule(IS_UDP, RESERVED.pod, jump("reserved")),
      rule(POD_LIMIT, goto("select-queue")),
      rule(IS_UDP, jump("accept-other-names")),
      rule(IS_UDP, ALLOWED_NAMES_LIMIT, goto("must-inspect")),
    ];
    const dispatch = (name: string, side: "src" | "dst", podRules: readonly RuleState[]): RuleState[] =>
      FAMILIES.map((family) => {
        // Each address has a chain of its own, and so its own rate limits.
        const elements = new Map<string, { kind: "goto"; chain: string }>();
        for (const podAddress of ofFamily(pods, family)) {
          const chain = `${name}-${podAddress.replaceAll(":", "_")}`;
          chains.push({ name: chain, rules: podRules });
          elements.set(podAddress, { kind: "goto", chain });
        }
        const map = `${name}-v${family}`;
        this.#table.registerMap({ name: map, key: addressKey(family), elements });
        return rule({ kind: "vmap", key: address(side, family), map });
      });
    const toPods = dispatch("replies", "dst", [...enqueue, DROP_TCP]);
    for (const { hook, name, priority, resolver, state } of HOOKS) {
      const rules =
        name === "queries"
          ? dispatch(name, "src", enqueue)
          : [...this.#markTrusted(resolvers, name === "replies"), ...toPods];
      chains.push({ name: `inspect-${name}`, rules });
      const isDns = (protocol: string): Statement[] => [equals(meta("l4proto"), protocol), equals(port(resolver), 53)];
      this.#table.registerBaseChain({
        name,
        base: { type: "filter", hook, priority, policy: "accept" },
        rules: ["udp", "tcp"].map((protocol) => rule(...isDns(protocol), ...state, goto(`inspect-${name}`))),
      });
    }
    this.#setChains(chains);
  }

  /** Anyone who can create a Service can divert a resolver's address, so the source before translation must match too. */
  #markTrusted({ addresses, endpoints }: Resolvers, isTracked: boolean): RuleState[] {
    const rules = FAMILIES.flatMap((family) => {
      if (ofFamily(addresses, family).length === 0) return [];
      const isIn = (operand: Operand, texts: readonly string[]): Statement =>
        match(operand, "==", constantSet("resolvers", addressKey(family), false, ofFamily(texts, family)));
      const realSource = { kind: "ct", key: family === 4 ? "reply ip saddr" : "reply ip6 saddr" } as const;
      const isEndpoint = isTracked ? [isIn(realSource, [...addresses, ...endpoints])] : [];
      return rule(isIn(address("src", family), addresses), ...isEndpoint, setMark(this.#trustedMark));
    });
    return [rule(clearMark(this.#trustedMark)), ...rules];
  }

  #setChains(chains: readonly ChainState[]): void {
    for (const name of this.#chains) this.#table.unregisterChain(name);
    for (const chain of chains) this.#table.registerChain(chain.name, () => chain);
    this.#chains = chains.map(({ name }) => name);
  }
}

const FAMILIES = [4, 6] as const;

function ofFamily(texts: readonly string[], family: Family): string[] {
  return [...new Set(texts)].filter((text) => familyOf(text) === family).sort();
}
