/**
 * Related policies arrive one by one, often a default deny before its allow rules. A reset cannot be undone, and neither
 * can the deletion of a conntrack entry, which loses the connection's NAT state. A denied connection is therefore first
 * held: its packets are dropped, and TCP sends them again if policy allows the connection in time.
 *
 *     TCP, SCTP ──> held ──35 s──> rejected ──1 min──> idle (TCP only) ──3 h──> removed, with its conntrack entry
 *     UDP, without its entry ─────────^
 *
 * A flow that policy allows again is removed at once. Only a held flow then keeps its conntrack entry.
 */
import { isDeepStrictEqual } from "node:util";
import { minOf } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import type { ConntrackFlow, FlowEntry } from "@bulrush/netlink";
import type { NftConnection, NftOperation } from "@bulrush/nftables";
import type { MissingFeatures } from "../../config/kernel-features.ts";
import { BlocklistTable } from "./blocklist-table.ts";
import { isConnection, isOffloaded } from "./denied-flows.ts";
import { commentOf, elementsOf, flowOf, idleElementsOf } from "./flow-elements.ts";

/** How long a flow stays in each stage. */
const STAGE_MS = {
  /** A connection that policy allows again within 30 s survives. The rest is for that policy to reach the node. */
  held: 35_000,
  /** This covers packets in flight and several retransmissions. */
  rejected: 60_000,
  /** An idle connection is reset only by its next packet, and Linux sends the first keepalive probe after two hours. */
  idle: 3 * 3_600_000,
} as const;
/** Maximum number of held and rejected flows. Further denied flows only lose their conntrack entries. */
const MAX_FLOWS = 100_000;
/** Maximum number of idle flows. The oldest are removed first. */
const MAX_IDLE_FLOWS = 4000;

type Stage = keyof typeof STAGE_MS;
const STAGES = ["held", "rejected", "idle"] as const;

/** The current time on the monotonic clock and the wall clock. */
export interface ClockReading {
  readonly monotonicMs: number;
  readonly unixMs: number;
}

/** A blocked flow, or one inherited set element whose flow is unknown. */
interface Block {
  readonly family: Family;
  /** In the order of {@link elementsOf}. */
  readonly elements: readonly string[];
  readonly flow: ConntrackFlow | undefined;
  /** True if a previous run made the block. It starts its stage again if its conntrack entry is found. */
  readonly isInherited: boolean;
  /** The conntrack entries that remain. A client can reach one server port through several Services. */
  entries: readonly FlowEntry[];
  readonly stage: Stage;
  /** The monotonic time at which the stage ends. */
  readonly untilMs: number;
}

/**
 * Blocks both directions of denied flows. Deleting a conntrack entry would not be enough: a packet from the peer that
 * may open connections would recreate it, and the denied peer's packets would pass as replies.
 *
 * Changes reach the kernel with the next {@link write}.
 *
 * Invariant: each block is in `#byElement` under all its elements, and in the set of its stage, which is in the order of expiry.
 */
export class FlowBlocklist {
  readonly #tables: Readonly<Record<Family, BlocklistTable>>;
  readonly #byElement = new Map<string, Block>();
  readonly #stages: Readonly<Record<Stage, Set<Block>>> = { held: new Set(), rejected: new Set(), idle: new Set() };
  /** The monotonic time before which no block expires. */
  #postponedUntilMs = -Infinity;

  constructor(missingFeatures: MissingFeatures = new Set()) {
    this.#tables = { 4: new BlocklistTable(4, missingFeatures), 6: new BlocklistTable(6, missingFeatures) };
  }

  get isEmpty(): boolean {
    return this.#byElement.size === 0;
  }

  /** Monotonic time in milliseconds at which {@link expire} must be called. */
  get nextExpiryMs(): number | undefined {
    const times = STAGES.flatMap((stage) => this.#stages[stage].values().next().value?.untilMs ?? []);
    return times.length === 0 ? undefined : Math.max(minOf(times), this.#postponedUntilMs);
  }

  /** True while established flows still need to be rechecked against policy. Survives a restart of the agent. */
  get isRecheckDue(): boolean {
    return this.#tables[4].isRecheckDue;
  }

  /**
   * Marks a flow recheck as pending. Returns the operations that persist the marker. Include them in the transaction
   * that restores the rules, so that a restart cannot lose the recheck.
   */
  markRecheckDue(): readonly NftOperation[] {
    // Whatever removed the rules may have removed this table too.
    this.refill();
    return this.#tables[4].markRecheckDue();
  }

  /** Makes the next {@link write} add every block again. */
  refill(): void {
    for (const table of Object.values(this.#tables)) table.refill();
  }

  /** Records that established flows have been rechecked against policy. */
  clearRecheckDue(): void {
    this.#tables[4].clearRecheckDue();
  }

  /**
   * Loads the blocks of the previous run. The caller must find their conntrack entries with {@link has}, and then
   * {@link add} or {@link release} each. An element that belongs to no comment's flow and no entry just expires. Throws
   * an NftError.
   */
  adopt(nft: NftConnection, now: ClockReading): void {
    for (const family of [4, 6] as const) {
      const table = this.#tables[family].adopt(nft);
      if (table === undefined) continue;
      // The wall clock may have been set back.
      const remainingMs = Math.min(table.expiresAtMs - now.unixMs, STAGE_MS.rejected);
      const inherit = (candidates: readonly string[], flow?: ConntrackFlow): void => {
        const elements = candidates.filter((element) => table.elements.has(element) && !this.#byElement.has(element));
        const [first] = candidates;
        // The first element identifies the block, and another block may have taken it.
        if (first === undefined || first !== elements[0]) return;
        const stage = table.elements.get(first) ?? "rejected";
        const untilMs = now.monotonicMs + (stage === "held" ? STAGE_MS.held : remainingMs);
        this.#insert({ family, elements, flow, isInherited: true, entries: [], stage, untilMs });
      };
      for (const [element, comment] of table.comments) {
        const flow = flowOf(family, element, comment);
        if (flow !== undefined) inherit(elementsOf(flow), flow);
      }
      for (const element of table.elements.keys()) inherit([element]);
    }
  }

  has(flow: ConntrackFlow): boolean {
    return !this.isEmpty && this.#blocksOf(elementsOf(flow)).length > 0;
  }

  /**
   * Blocks a denied flow. A flow that is already blocked stays in its stage.
   *
   * @returns `kept` if the blocklist has taken over the conntrack entry. Otherwise the caller must delete the entry after
   * the next {@link write}. `full` means that the flow is not blocked.
   */
  add(entry: FlowEntry, nowMs: number): "kept" | "unneeded" | "full" {
    const { flow } = entry;
    const elements = elementsOf(flow);
    if (elements.length === 0) return "unneeded";
    const previous = this.#blocksOf(elements);
    const isFull = this.#stages.held.size + this.#stages.rejected.size >= MAX_FLOWS;
    if (isFull && previous.length === 0) return "full";
    // The packets of an offloaded flow bypass the blocklist until its entry is gone.
    const keepsEntry = isConnection(flow) && !isOffloaded(flow);
    const isOther = (other: FlowEntry): boolean => !isDeepStrictEqual(other.flow.original, flow.original);
    const others = previous.flatMap(({ entries }) => entries.filter(isOther));
    const entries = keepsEntry ? [...others, entry] : others;

    const known = previous.find((block) => !block.isInherited);
    const needed = known?.stage === "idle" ? idleElementsOf(flow) : elements;
    const isCovered = needed.every((element) => known?.elements.includes(element));
    if (known !== undefined && isCovered) known.entries = entries;
    else {
      const isHeld = isConnection(flow) && previous.every(({ stage }) => stage === "held");
      const stage = isHeld ? "held" : "rejected";
      const all = new Set([...elements, ...previous.flatMap((block) => block.elements)]);
      for (const block of previous) this.#remove(block);
      const untilMs = nowMs + STAGE_MS[stage];
      this.#insert({ family: flow.family, elements: [...all], flow, isInherited: false, entries, stage, untilMs });
    }
    return keepsEntry ? "kept" : "unneeded";
  }

  /** Returns the blocked flows that satisfy `matches`. */
  flowsWhere(matches: (flow: ConntrackFlow) => boolean): ConntrackFlow[] {
    const flows: ConntrackFlow[] = [];
    for (const stage of STAGES)
      for (const { flow } of this.#stages[stage]) if (flow !== undefined && matches(flow)) flows.push(flow);
    return flows;
  }

  /** Unblocks a flow that is no longer denied. Throws a NetlinkError. */
  release(flow: ConntrackFlow): void {
    for (const block of this.#blocksOf(elementsOf(flow))) {
      // The address may have a new owner, which must not inherit the entry.
      if (block.stage !== "held") deleteEntries(block);
      this.#remove(block);
    }
  }

  /**
   * Unblocks the UDP flows of released addresses, because the next owner may be allowed to use the same ports in the
   * other direction. Connections stay blocked, so that their remaining end is reset.
   */
  unblockAddresses(addresses: Pick<ReadonlySet<string>, "has">): void {
    for (const block of this.#stages.rejected) {
      const [protocol, source = "", , destination = ""] = block.elements[0]?.split(" . ") ?? [];
      if (protocol === "udp" && (addresses.has(source) || addresses.has(destination))) this.#remove(block);
    }
  }

  /** Keeps every flow in its stage until a monotonic time. */
  postpone(untilMs: number): void {
    this.#postponedUntilMs = untilMs;
  }

  /** Moves the flows whose stage has ended to the next one. Throws a NetlinkError. */
  expire(nowMs: number): void {
    if (nowMs < this.#postponedUntilMs) return;
    for (const stage of STAGES)
      for (const block of this.#stages[stage]) {
        const isSurplus = stage === "idle" && this.#stages.idle.size > MAX_IDLE_FLOWS;
        if (block.untilMs > nowMs && !isSurplus) break;
        const next = nextStage(block);
        if (next === undefined) deleteEntries(block);
        this.#remove(block);
        if (next === undefined) continue;
        const elements = next === "idle" && block.flow ? idleElementsOf(block.flow) : block.elements;
        this.#insert({ ...block, elements, stage: next, untilMs: nowMs + STAGE_MS[next] });
      }
  }

  /** Writes the changes to the kernel. Throws an NftError. */
  write(nft: Pick<NftConnection, "run">, now: ClockReading): void {
    const expiresAtMs = (): number => {
      let lastMs = now.monotonicMs;
      for (const { stage, untilMs } of this.#byElement.values())
        lastMs = Math.max(lastMs, stage === "held" ? untilMs + STAGE_MS.rejected : untilMs);
      return Math.ceil(now.unixMs + lastMs - now.monotonicMs);
    };
    for (const table of Object.values(this.#tables)) table.write(nft, expiresAtMs);
  }

  #blocksOf(elements: readonly string[]): Block[] {
    return [...new Set(elements.flatMap((element) => this.#byElement.get(element) ?? []))];
  }

  #insert(block: Block): void {
    this.#stages[block.stage].add(block);
    const treatment = block.stage === "held" ? "held" : "rejected";
    for (const [index, element] of block.elements.entries()) {
      const comment = index === 0 && block.flow !== undefined ? commentOf(block.flow) : undefined;
      this.#byElement.set(element, block);
      this.#tables[block.family].set(element, treatment, comment);
    }
  }

  #remove(block: Block): void {
    this.#stages[block.stage].delete(block);
    for (const element of block.elements) {
      this.#byElement.delete(element);
      this.#tables[block.family].set(element, undefined);
    }
  }
}

function nextStage({ elements, flow, stage }: Block): Stage | undefined {
  if (stage === "held") return "rejected";
  const isTcp = flow !== undefined && elements[0]?.startsWith("tcp ") === true;
  return stage === "rejected" && isTcp ? "idle" : undefined;
}

function deleteEntries({ entries }: Block): void {
  for (const entry of entries) entry.delete();
}
