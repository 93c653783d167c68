/**
 * Keeps denied flows closed through an upgrade from 0.4.0 and a rollback to it. That release has no recheck: it writes its
 * rules, walks the conntrack table, and only then lists the denied flows in a table of their own.
 *
 *     rollback: stop ──lists the denied flows, disarmed──> 0.4.0 empties the disarming chains, and adopts the list
 *     upgrade:  0.4.0 has deleted the entries of denied UDP flows ──> their servers cannot reopen them for a minute
 */
import type { Family } from "@bulrush/ip";
import type { ConntrackFlow } from "@bulrush/netlink";
import { type ChainState, type RuleState, type SetShape, type Statement, Transaction } from "@bulrush/nftables";
import type { ApplyContext, Host } from "../../core/reconciler.ts";
import { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import { TABLE_NAME } from "../../kernel/nftables/tables.ts";
import { rule } from "../policy/render/layer.ts";
import { dropAs, dropChain } from "../policy/render/named-drop.ts";
import { protocolLiteral } from "../policy/render/rule/protocol.ts";
import {
  ACCEPT,
  address,
  addressKey,
  clearMark,
  concat,
  inSet,
  marked,
  meta,
  newFlow,
  port,
  setMark,
  verdict,
} from "../policy/render/statements.ts";

// The names, hooks, priority and limits are those of 0.4.0.
const BLOCKLIST = "calico-blocklist";
const BLOCKED = "blocked-flows";
const HELD = "held-flows";
/** Has rules only if 0.4.0 wrote the table last. */
const VERDICT_CHAIN = "blocked";
const HOOKS = ["forward", "input", "output"] as const;
const PRIORITY = -5;
const UDP_BLOCK_MS = 60_000;
export const MAX_BLOCKED_FLOWS = 100_000;
/** Set elements per transaction, so that each fits in the smallest netlink send buffer. */
const BATCH_ELEMENTS = 1000;

const DROP_CHAIN = dropChain("revoked-connection");
const TABLE_FAMILY = { 4: "ip", 6: "ip6" } as const;

export class BlocklistHandover {
  /** They have no chains unless an upgrade needs them, so the first write empties what the kernel has. */
  readonly tables: ReadonlyMap<Family, DesiredTable>;
  readonly #host: Host;
  readonly #inherited = new Map<Family, readonly string[]>();
  /** The monotonic time at which the inherited blocks end. */
  #untilMs: number | undefined;

  constructor(host: Host) {
    const families = ([4, 6] as const).filter((family) => !host.config.missingFeatures.has(TABLE_FAMILY[family]));
    this.#host = host;
    this.tables = new Map(
      families.map((family) => [family, new DesiredTable(TABLE_FAMILY[family], BLOCKLIST, { onDemand: true })]),
    );
  }

  /** Call it before the first write. Throws an NftError. */
  adopt(nowMs: number): void {
    const { nft } = this.#host.kernel;
    for (const [family, table] of this.tables) {
      const found = nft.readTable(table.family, BLOCKLIST);
      if (found === undefined || (found.chains.get("forward")?.rules.length ?? 0) === 0) continue;
      if ((found.chains.get(VERDICT_CHAIN)?.rules.length ?? 0) === 0) {
        // This is the list of `leave`. The first write must not arm it, even for a moment.
        const transaction = new Transaction();
        for (const hook of HOOKS) transaction.flushChain({ family: table.family, name: BLOCKLIST }, hook);
        nft.run(transaction);
        continue;
      }
      const replies = [...(found.sets.get(BLOCKED)?.elements ?? [])].filter(isUdpReply);
      if (replies.length === 0) continue;
      table.set(BLOCKED, setShape(BLOCKED, family).key, false);
      table.replaceElements(BLOCKED, replies);
      table.registerChain(DROP_CHAIN.name, () => DROP_CHAIN);
      for (const chain of baseChains(PRIORITY, [dropIfReopened(family)])) table.registerBaseChain(chain);
      table.renderPending();
      this.#inherited.set(family, replies);
      this.#untilMs = nowMs + UDP_BLOCK_MS;
    }
  }

  /** Ends the inherited blocks when 0.4.0 would have. */
  expire(context: ApplyContext): void {
    if (this.#untilMs === undefined) return;
    if (context.nowMs < this.#untilMs) return context.requeueAt(this.#untilMs);
    for (const table of this.tables.values()) {
      for (const hook of HOOKS) table.unregisterBaseChain(hook);
      table.renderPending();
    }
    this.#inherited.clear();
    this.#untilMs = undefined;
  }

  /** Lists denied flows for 0.4.0. The list drops nothing while this release's rules are in place. Throws an NftError. */
  leave(denied: readonly ConntrackFlow[]): void {
    const { config, kernel } = this.#host;
    const { scratch0 } = config.marks;
    for (const [family, desired] of this.tables) {
      const inherited = this.#inherited.get(family) ?? [];
      const elements = [
        ...new Set([...inherited, ...denied.filter((flow) => flow.family === family).flatMap(elementsOf)]),
      ];
      if (elements.length === 0) continue;
      const table = { family: desired.family, name: BLOCKLIST };
      const sets = [BLOCKED, HELD].map((name) => setShape(name, family));
      const transaction = new Transaction().addTable(table);
      const write = (name: string, chains: readonly ChainState[]): void => {
        const target = { ...table, name };
        for (const chain of chains) {
          transaction.addChain(target, chain.name, chain.base).flushChain(target, chain.name);
          for (const chainRule of chain.rules) transaction.addRule(target, chain.name, chainRule);
        }
      };
      for (const set of sets) transaction.addSet(table, set);
      write(TABLE_NAME, baseChains(PRIORITY - 1, [rule(setMark(scratch0))]));
      const passIfDisarmed = rule(marked(scratch0), clearMark(scratch0), verdict(ACCEPT));
      const dropIfListed = rule(isListed(family), ...dropAs("revoked-connection"));
      const rules = [...(inherited.length > 0 ? [dropIfReopened(family)] : []), passIfDisarmed, dropIfListed];
      write(BLOCKLIST, [DROP_CHAIN, ...baseChains(PRIORITY, rules)]);
      kernel.nft.run(transaction);
      for (let start = 0; start < elements.length; start += BATCH_ELEMENTS) {
        const batch = elements.slice(start, start + BATCH_ELEMENTS);
        for (const set of sets) kernel.nft.run(new Transaction().addElements(table, set, batch));
      }
    }
  }
}

/** Returns true for the element of a UDP server's packets. Policy judges the client's, so they resume once allowed. */
function isUdpReply(element: string): boolean {
  const [protocol, , sourcePort, , destinationPort] = element.split(" . ");
  return protocol === "udp" && Number(sourcePort) < Number(destinationPort);
}

function baseChains(priority: number, rules: readonly RuleState[]): ChainState[] {
  return HOOKS.map((hook) => ({ name: hook, base: { type: "filter", hook, priority, policy: "accept" }, rules }));
}

function setShape(name: string, family: Family): SetShape {
  const key = ["inet_proto", addressKey(family), "inet_service", addressKey(family), "inet_service"] as const;
  return { name, key, interval: false };
}

function dropIfReopened(family: Family): RuleState {
  return rule(newFlow(), isListed(family), ...dropAs("revoked-connection"));
}

function isListed(family: Family): Statement {
  const key = concat(meta("l4proto"), address("src", family), port("src"), address("dst", family), port("dst"));
  return inSet(key, BLOCKED);
}

/** Returns the elements that match a flow's packets in both directions, after DNAT and before SNAT. */
function elementsOf({ original: client, protocol, reply: server }: ConntrackFlow): string[] {
  if (client.sourcePort === undefined) return [];
  const element = (from: typeof client, to: typeof client): string =>
    [protocolLiteral({ number: protocol }), from.source, from.sourcePort, to.source, to.sourcePort].join(" . ");
  return [element(client, server), element(server, client)];
}
