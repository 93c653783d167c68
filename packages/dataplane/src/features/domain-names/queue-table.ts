import { familyOf } from "@bulrush/ip";
import type { ChainState, Statement } from "@bulrush/nftables";
import type { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import { constantSet } from "../../kernel/nftables/constant-set.ts";
import { address, addressKey, DROP, equals, match, meta, port, verdict } from "../policy/render/statements.ts";

/** The NFQUEUE number. It is arbitrary, and far from the low numbers that other programs use by default. */
export const DNS_QUEUE = 25_353;
/** Packets per second that one pod address can queue in each direction. Further packets are not inspected. */
const POD_LIMIT: Statement = { kind: "limit", rate: 2000, unit: "second", burst: 200, over: false };
/**
 * Drops a resolver's TCP segments over the limit. If a SYN-ACK passed unseen, the bytes of its connection could
 * continue the stream of an earlier one at an offset that the pod chooses, and record data would be parsed as a reply.
 */
const DROP_TCP = { statements: [equals(meta("l4proto"), "tcp"), verdict(DROP)] };

/**
 * Queries are queued after the reverse path check, so that no pod can use up another's limit, and before conntrack,
 * because holding the first packets of a flow makes parallel A and AAAA queries race for its entry. Replies are queued
 * after policy and after DNAT is undone. Both hooks therefore see the resolver's address as the pod does.
 */
const DIRECTIONS = [
  { name: "queries", hook: "prerouting", priority: -250, pod: "src", resolver: "dst" },
  { name: "replies", hook: "postrouting", priority: 110, pod: "dst", resolver: "src" },
] as const;

/** Maintains the table that queues the DNS traffic between the selected pods and the trusted resolvers. */
export class QueueTable {
  readonly #table: DesiredTable;
  #podChains: readonly string[] = [];

  constructor(table: DesiredTable) {
    this.#table = table;
  }

  /** Removes the table. */
  clear(): void {
    for (const { name } of DIRECTIONS) this.#table.unregisterBaseChain(name);
    this.#setPodChains([]);
  }

  update(queue: Statement, pods: readonly string[], resolvers: readonly string[]): void {
    const podChains: ChainState[] = [];
    for (const { hook, name, pod, priority, resolver } of DIRECTIONS) {
      const chainOf = (text: string): string => `${name}-${text.replaceAll(":", "_")}`;
      const podRules = [{ statements: [POD_LIMIT, queue] }, ...(name === "replies" ? [DROP_TCP] : [])];
      for (const text of pods) podChains.push({ name: chainOf(text), rules: podRules });
      const rules = ([4, 6] as const).flatMap((family) => {
        const ofFamily = (texts: readonly string[]): string[] =>
          texts.filter((text) => familyOf(text) === family).sort();
        if (ofFamily(resolvers).length === 0) return [];
        const key = addressKey(family);
        const map = `${name}-v${family}`;
        const elements = new Map(ofFamily(pods).map((text) => [text, { kind: "goto", chain: chainOf(text) } as const]));
        this.#table.registerMap({ name: map, key, elements });
        return ["udp", "tcp"].map((protocol) => ({
          statements: [
            equals(meta("l4proto"), protocol),
            equals(port(resolver), 53),
            match(address(resolver, family), "==", constantSet("resolvers", key, false, ofFamily(resolvers))),
            ...(name === "replies" ? [equals({ kind: "ct", key: "direction" }, "reply")] : []),
            { kind: "vmap", key: address(pod, family), map } as const,
          ],
        }));
      });
      this.#table.registerBaseChain({ name, base: { type: "filter", hook, priority, policy: "accept" }, rules });
    }
    this.#setPodChains(podChains);
  }

  #setPodChains(chains: readonly ChainState[]): void {
    for (const name of this.#podChains) this.#table.unregisterChain(name);
    for (const chain of chains) this.#table.registerChain(chain.name, () => chain);
    this.#podChains = chains.map(({ name }) => name);
  }
}
