import { maxOf, minOf } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import type { ConntrackFlow } from "@bulrush/netlink";
import { type NftConnection, type NftOperation, type SetShape, type TableRef, Transaction } from "@bulrush/nftables";
import type { MissingFeatures } from "../../config/kernel-features.ts";
import { supportedChain } from "../../kernel/nftables/supported-rules.ts";
import { dropAs, type DropChain, dropChain } from "../policy/render/named-drop.ts";
import { protocolLiteral } from "../policy/render/rule/protocol.ts";
import { address, addressKey, COUNTER, equals, inSet, meta, newFlow, port } from "../policy/render/statements.ts";
import { isIpvsFlow } from "./ipvs-flow.ts";

/**
 * How long a terminated flow's packets are blocked. This covers packets in flight and several retransmissions. It is
 * kept short because policy may later allow the same ports, or another pod may reuse the address.
 */
const BLOCK_MS = 60_000;
/**
 * Maximum number of blocked flows per IP family, besides those that count toward {@link MAX_IDLE_FLOWS}. An IPVS flow
 * counts as 1.5 flows.
 */
const MAX_FLOWS = 10_000;
/**
 * How much longer a TCP flow stays blocked if idle connections are covered. An idle connection is reset only by its
 * next packet, and Linux sends the first keepalive probe after two hours.
 */
const IDLE_BLOCK_MS = 3 * 3_600_000;
/**
 * Maximum number of TCP flows per IP family that stay blocked after {@link BLOCK_MS}. The oldest are released first.
 */
const MAX_IDLE_FLOWS = 2_000;
/** Set elements per transaction (two or three per flow), chosen to fit in the smallest netlink send buffer. */
const BATCH_ELEMENTS = 2000;

/** Matches the rule comment that stores the blocklist's expiry time, in Unix milliseconds. */
const EXPIRY_COMMENT = /^until (\d{1,15})$/;
const TABLE_NAME = "calico-blocklist";
const IS_TCP = equals(meta("l4proto"), "tcp");
const DROP_CHAINS = [
  dropChain("revoked-connection"),
  dropChain("revoked-connection", "reject", [IS_TCP, COUNTER, { kind: "reject", with: "tcp-reset" }]),
];
const HOOKS = ["forward", "input"] as const;
/** Name of an empty marker chain. While it exists, established flows still need to be rechecked against policy. */
const RECHECK_MARKER_CHAIN = "recheck-pending";
/** Hook priority of the blocklist chains: after DNAT and before policy. */
const PRIORITY = -5;

/**
 * Blocks both directions of terminated flows for one minute, in an nftables table of its own.
 *
 * Deleting the conntrack entry is not enough. With nf_conntrack_tcp_loose, a packet from the peer that may open
 * connections would recreate the entry, and the denied peer's packets would pass as replies. Blocked TCP packets are
 * rejected with a reset. Packets from host processes are dropped without one.
 *
 * The table also persists state across restarts: a rule comment stores the expiry time (Unix ms), and a marker chain
 * records that a flow recheck is pending.
 *
 *     add() ──write()──> table calico-blocklist ──1 min──> write() empties the table
 *     markRecheckDue() ──> marker chain ──clearRecheckDue()──> write() deletes the chain
 *
 * More than 1,000 flows take several transactions, so some flows are briefly unblocked during a write.
 * Invariants: `#expiries` maps each set element to its expiry time (monotonic ms). `#flows` maps the elements that this
 * process added to their flows. `#extended` lists the elements that outlived their first minute, oldest first.
 */
export class FlowBlocklist {
  readonly #expiries: Readonly<Record<Family, Map<string, number>>> = { 4: new Map(), 6: new Map() };
  readonly #flows = new Map<string, ConntrackFlow>();
  readonly #changed = new Set<Family>();
  /** The families whose table has its set and base chains. It is changed in place, unless the kernel rejects that. */
  readonly #written = new Set<Family>();
  readonly #extended: Readonly<Record<Family, Set<string>>> = { 4: new Set(), 6: new Set() };
  readonly #coversIdle: boolean;
  readonly #missingFeatures: MissingFeatures;
  #isRecheckDue = false;

  /** With `coversIdle`, TCP flows that this process added stay blocked for {@link IDLE_BLOCK_MS} more. */
  constructor({ coversIdle = false, missingFeatures = new Set() as MissingFeatures } = {}) {
    this.#missingFeatures = missingFeatures;
    this.#coversIdle = coversIdle;
  }

  /** Monotonic time in milliseconds at which the next blocklist entry expires and {@link write} must be called. */
  get nextExpiryMs(): number | undefined {
    const times = [...this.#expiries[4].values(), ...this.#expiries[6].values()];
    return times.length === 0 ? undefined : minOf(times);
  }

  /** True while established flows still need to be rechecked against policy. Survives a restart of the agent. */
  get isRecheckDue(): boolean {
    return this.#isRecheckDue;
  }

  /**
   * Marks a flow recheck as pending. Returns the operations that persist the marker. Include them in the transaction
   * that restores the rules, so that a restart cannot lose the recheck.
   */
  markRecheckDue(): readonly NftOperation[] {
    this.#isRecheckDue = true;
    const table = tableOf(4);
    return new Transaction().addTable(table).addChain(table, RECHECK_MARKER_CHAIN).operations;
  }

  /**
   * Records that established flows have been rechecked against policy. The next {@link write} deletes the nftables
   * chain that marks the recheck as pending.
   */
  clearRecheckDue(): void {
    if (!this.#isRecheckDue) return;
    this.#isRecheckDue = false;
    this.#changed.add(4);
  }

  /** Loads the previous run's blocklist from the kernel and keeps its expiry time. Throws an NftError. */
  adopt(nft: NftConnection, now: ClockReading): void {
    for (const family of [4, 6] as const) {
      const table = nft.readTable(tableOf(family).family, TABLE_NAME);
      if (table === undefined) continue;
      this.#isRecheckDue ||= table.chains.has(RECHECK_MARKER_CHAIN);
      const comment = table.chains.get(HOOKS[0])?.rules[0]?.comment ?? "";
      const expiresAtMs = Number(EXPIRY_COMMENT.exec(comment)?.[1] ?? 0);
      const remainingMs = Math.max(expiresAtMs - now.unixMs, 0);
      // Cap how much longer the flows stay blocked, because the wall clock may have been set back.
      const untilMs = now.monotonicMs + Math.min(remainingMs, BLOCK_MS);
      const elements = table.sets.get(shapeOf(family).name)?.elements ?? new Set<string>();
      for (const element of elements) this.#expiries[family].set(element, untilMs);
      if (table.sets.has(shapeOf(family).name)) this.#written.add(family);
      if (elements.size > 0) this.#changed.add(family);
    }
  }

  /** Adds flows to the blocklist, ignoring flows without ports. Returns how many exceeded the size limit. */
  add(flows: readonly ConntrackFlow[], nowMs: number): number {
    let overflow = 0;
    for (const flow of flows) {
      const { family, original, protocol, reply } = flow;
      const elements = this.#expiries[family];
      if (original.sourcePort === undefined || reply.sourcePort === undefined) continue;
      const name = protocolLiteral({ number: protocol });
      const client = [original.source, original.sourcePort];
      const server = [reply.source, reply.sourcePort];
      const tuples = [
        [name, ...client, ...server],
        [name, ...server, ...client],
        // IPVS translates the client's packets only after the blocklist has seen them.
        ...(isIpvsFlow(flow) ? [[name, ...client, original.destination, original.destinationPort]] : []),
      ].map((fields) => fields.join(" . "));
      const isFull = elements.size - this.#extended[family].size >= 2 * MAX_FLOWS;
      if (isFull && !tuples.every((element) => elements.has(element))) {
        overflow++;
        continue;
      }
      for (const element of tuples) {
        elements.set(element, nowMs + BLOCK_MS);
        this.#flows.set(element, flow);
        this.#extended[family].delete(element);
      }
      this.#changed.add(family);
    }
    return overflow;
  }

  /** True if the blocklist has flows that {@link unblockAllowed} can reevaluate. */
  get hasBlockedFlows(): boolean {
    return this.#flows.size > 0;
  }

  /** Unblocks flows that are no longer denied, as of the next {@link write}. Keeps entries from a previous run. */
  unblockAllowed(isDenied: (flow: ConntrackFlow) => boolean): void {
    for (const [element, flow] of this.#flows) if (!isDenied(flow)) this.#remove(flow.family, element);
  }

  /**
   * Unblocks the UDP flows of released addresses as of the next {@link write}, because the next owner may be allowed to
   * use the same ports in the other direction. Connections stay blocked, so that their remaining end is reset.
   */
  unblockAddresses(addresses: Pick<ReadonlySet<string>, "has">): void {
    for (const family of [4, 6] as const)
      for (const element of this.#expiries[family].keys()) {
        const [protocol, source = "", , destination = ""] = element.split(" . ");
        if (protocol === "udp" && (addresses.has(source) || addresses.has(destination))) this.#remove(family, element);
      }
  }

  #remove(family: Family, element: string): void {
    this.#flows.delete(element);
    this.#expiries[family].delete(element);
    this.#extended[family].delete(element);
    this.#changed.add(family);
  }

  #expire(family: Family, nowMs: number): void {
    const extended = this.#extended[family];
    for (const [element, untilMs] of this.#expiries[family]) {
      if (untilMs > nowMs) continue;
      if (this.#coversIdle && element.startsWith("tcp ") && this.#flows.has(element) && !extended.has(element)) {
        extended.add(element);
        this.#expiries[family].set(element, nowMs + IDLE_BLOCK_MS);
      } else this.#remove(family, element);
    }
    for (const element of extended) {
      if (extended.size <= 2 * MAX_IDLE_FLOWS) break;
      this.#remove(family, element);
    }
  }

  /** Removes expired entries and writes the changed blocklist tables to the kernel. Throws an NftError. */
  write(nft: NftConnection, now: ClockReading): void {
    for (const family of [4, 6] as const) {
      this.#expire(family, now.monotonicMs);
      if (!this.#changed.has(family)) continue;
      const elements = this.#expiries[family];
      const lastMs = maxOf([now.monotonicMs, ...elements.values()]);
      const expiresAtMs = Math.ceil(now.unixMs + lastMs - now.monotonicMs);
      const all = [...elements.keys()];
      const isDue = this.#isRecheckDue && family === 4;
      const isInPlace = this.#written.has(family);
      // If the write throws, the next one recreates the table.
      this.#written.delete(family);
      const firstBatch = all.slice(0, BATCH_ELEMENTS);
      nft.run(replaceTable(family, this.#missingFeatures, firstBatch, { expiresAtMs, isDue, isInPlace }));
      if (all.length > 0 || isInPlace) this.#written.add(family);
      for (let i = BATCH_ELEMENTS; i < all.length; i += BATCH_ELEMENTS)
        nft.run(new Transaction().addElements(tableOf(family), shapeOf(family), all.slice(i, i + BATCH_ELEMENTS)));
      this.#changed.delete(family);
    }
  }
}

/** The current time on the monotonic clock and the wall clock. */
export interface ClockReading {
  readonly monotonicMs: number;
  readonly unixMs: number;
}

/** Returns the chains that count the packets of blocked flows, each with its table. */
export function blocklistDrops(family: Family): [TableRef, DropChain][] {
  return DROP_CHAINS.map((chain) => [tableOf(family), chain]);
}

function tableOf(family: Family): TableRef {
  return { family: family === 4 ? "ip" : "ip6", name: TABLE_NAME };
}

function shapeOf(family: Family): SetShape {
  const key = ["inet_proto", addressKey(family), "inet_service", addressKey(family), "inet_service"] as const;
  return { name: "blocked-flows", key, interval: false };
}

/**
 * Returns a transaction that fills the blocklist table with `elements`, or deletes it if it would be empty. `isInPlace`
 * always keeps the base chains, because deleting one makes the kernel drop all queued packets, such as DNS replies.
 */
function replaceTable(
  family: Family,
  missing: MissingFeatures,
  elements: readonly string[],
  { expiresAtMs, isDue, isInPlace }: { expiresAtMs: number; isDue: boolean; isInPlace: boolean },
): Transaction {
  const table = tableOf(family);
  const transaction = new Transaction().addTable(table);
  // In place, the table is also reactivated, in case another program has made it dormant.
  if (isInPlace)
    transaction.addTable(table, false).addChain(table, RECHECK_MARKER_CHAIN).deleteChain(table, RECHECK_MARKER_CHAIN);
  else transaction.deleteTable(table);
  if (elements.length === 0 && !isDue && !isInPlace) return transaction;
  transaction.addTable(table);
  if (isDue) transaction.addChain(table, RECHECK_MARKER_CHAIN);
  if (elements.length === 0 && !isInPlace) return transaction;
  const set = shapeOf(family);
  transaction.addSet(table, set).flushSet(table, set.name).addElements(table, set, elements);
  const isBlocked = inSet(
    {
      kind: "concat",
      parts: [meta("l4proto"), address("src", family), port("src"), address("dst", family), port("dst")],
    },
    set.name,
  );
  const reset = [IS_TCP, isBlocked, ...dropAs("revoked-connection", "reject")];
  for (const chain of DROP_CHAINS) {
    const { name, rules } = supportedChain(chain, table.family, missing);
    transaction.addChain(table, name).flushChain(table, name);
    for (const rule of rules) transaction.addRule(table, name, rule);
  }
  const comment = `until ${expiresAtMs}`;
  for (const hook of [...HOOKS, "output"] as const)
    transaction
      .addChain(table, hook, { type: "filter", hook, priority: PRIORITY, policy: "accept" })
      .flushChain(table, hook);
  if (elements.length === 0) return transaction;
  for (const hook of HOOKS)
    transaction
      .addRule(table, hook, { statements: reset, comment })
      .addRule(table, hook, { statements: [isBlocked, ...dropAs("revoked-connection")], comment });
  // The resets of the rules above also pass the output hook, but conntrack does not regard them as new.
  transaction.addRule(table, "output", {
    statements: [newFlow(), isBlocked, ...dropAs("revoked-connection")],
    comment,
  });
  return transaction;
}
