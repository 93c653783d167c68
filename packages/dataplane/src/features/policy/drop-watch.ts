import { joinHostPort, messageOf, pushAll, putRecent } from "@bulrush/base";
import type { LogPacket } from "@bulrush/netlink";
import type { TableRef } from "@bulrush/nftables";
import { BUILT_IN_DROPS, type DropName } from "@bulrush/verdict/node";
import type { PodNotice } from "../../api/protection.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { repeat } from "../../core/repeat.ts";
import { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import type { RulesetManagers } from "./managers/ruleset-managers.ts";
import type { DropChain } from "./render/named-drop.ts";

const POLL_MS = 5000;
/**
 * The drops of one name and sender persist once there have been `samples` of them over `spanMs`, with no pause of
 * `pauseMs`. Without samples the senders are unknown, so it takes more `polls` that found a higher count.
 */
const PERSISTENCE = { spanMs: 30_000, pauseMs: 70_000, samples: 5, polls: 12 } as const;
/**
 * Series of drops that are tracked, each of one name and sender. Beyond this number, the least recently used is
 * evicted.
 */
const MAX_SERIES = 1024;

/** The remedy for the counted packets of a guard that has none of its own. */
const GENERAL_REMEDY = "If you need this traffic, send it from the host network or a secondary network.";

/** The headers and input interface of a packet that a built-in rule dropped. */
export type DroppedPacket = Omit<LogPacket, "bytes" | "prefix">;

type BuiltInRule = Pick<DropChain, "drop" | "onlyCounts">;

/** The drops of one name and sender since their last pause. Times are monotonic. */
interface Series {
  readonly notice: PodNotice;
  readonly firstMs: number;
  readonly lastMs: number;
  /** How many more samples or polls it takes to persist. */
  readonly missing: number;
}

interface WatchedChain {
  readonly table: TableRef;
  readonly chain: DropChain;
  /** The last value of the chain's counter, or NaN if the next value is only a baseline. */
  packets: number;
  /** True if the last read did not find the chain. */
  isMissing?: boolean;
}

/**
 * Adds the kernel's counts of built-in drops to `counters.drops`, and reports the drops that persist and have a remedy.
 * While the policy guards only count, it reports their packets as those that the first policy would drop.
 *
 * Persistence is judged per sender, because the brief drops of many starting pods, or of many port scanners, also add
 * up to a steady rate.
 */
export class DropWatch implements Reconciler {
  readonly #host: Host;
  readonly #ruleset: RulesetManagers;
  /** Every chain that has been in use. */
  readonly #chains: WatchedChain[];
  /** For each table of the ruleset, the drop chains that have not been in use yet. */
  readonly #unused: ReadonlyMap<DesiredTable, Set<DropChain>>;
  readonly #series = new Map<string, Series>();
  /** One notice for each name that persists. */
  #notices: PodNotice[] = [];
  #hasApplied = false;
  #guardsOnlyCount = false;

  /** @param others The chains of the tables that are not among those of `ruleset`. */
  constructor(host: Host, ruleset: RulesetManagers, others: readonly (readonly [TableRef, DropChain])[]) {
    this.#host = host;
    this.#ruleset = ruleset;
    this.#unused = new Map(ruleset.allTables.map((table) => [table, new Set(ruleset.dropChains)]));
    this.#chains = others.map(([table, chain]) => ({ table, chain, packets: 0 }));
  }

  start(): void {
    const poll = (): void => {
      this.#count();
      this.#assess();
    };
    repeat(this.#host.clock, this.#host.signal, () => POLL_MS, poll);
  }

  /** Must run after the rules are written, and before the startup block and the boot guard are removed. */
  apply(context: ApplyContext): void {
    // The chains of the first ruleset may hold the counts of an earlier run, so their first value adds nothing.
    const packets = this.#hasApplied ? 0 : Number.NaN;
    for (const [table, unused] of this.#unused)
      for (const chain of table.shouldExist ? unused : []) {
        if (!table.isAppliedChain(chain.name)) continue;
        unused.delete(chain);
        this.#chains.push({ table, chain, packets });
      }
    if (!this.#hasApplied) this.#count();
    this.#hasApplied = true;
    const { guardsOnlyCount } = this.#ruleset.fixed.topology;
    if (guardsOnlyCount !== this.#guardsOnlyCount) {
      // The first or the last policy has changed what happens to the reported packets.
      this.#series.clear();
      this.#notices = [];
    }
    this.#guardsOnlyCount = guardsOnlyCount;
    pushAll(context.notices, this.#notices);
  }

  /** Reads the counters outside the ruleset, while they exist. Call it early in an apply, because a deleted chain loses its count. */
  countOthers(): void {
    this.#count(({ isMissing, table }) => !(table instanceof DesiredTable) && !isMissing);
  }

  /** Reads the counters of the chains that the next write of the ruleset deletes, or creates again from 0. */
  countChanging(): void {
    this.#count(({ chain, table }) => {
      return table instanceof DesiredTable && table.isLiveChain(chain.name) !== table.isAppliedChain(chain.name);
    });
  }

  #count(isWanted: (watched: WatchedChain) => boolean = () => true): void {
    const { config, counters, kernel, log } = this.#host;
    try {
      for (const watched of this.#chains.filter(isWanted)) {
        const { chain, packets: before, table } = watched;
        const lastRule = kernel.nft.rules(table.family, table.name, chain.name).at(-1);
        watched.isMissing = lastRule === undefined;
        watched.packets = Number(lastRule?.counter?.packets ?? 0);
        // A lower value means that the chain was recreated.
        const added = watched.packets - (watched.packets < before ? 0 : before);
        if (Number.isNaN(added) || added <= 0) continue;
        if (!chain.onlyCounts) counters.drops[chain.drop] = (counters.drops[chain.drop] ?? 0) + added;
        // Only IP packets are sampled, and a bridged pod whose ARP is dropped soon sends no others.
        if (!config.packetLog || table.family === "bridge") this.#note(chain, "", "");
      }
    } catch (error) {
      log("debug", "Failed to read the counters of built-in drops", { error: messageOf(error) });
    }
  }

  /** Notes a sampled packet. `pod` is the local pod that sent it, as `namespace/name`. */
  onSample(
    rule: BuiltInRule,
    { source, destination, destinationPort: port }: DroppedPacket,
    pod: string | undefined,
  ): void {
    const to = port === undefined ? destination : joinHostPort(destination, port);
    const from = pod === undefined ? source : `${source} (pod ${pod})`;
    this.#note(rule, pod ?? source, `, such as from ${from} to ${to}`);
  }

  #note(rule: BuiltInRule, sender: string, example: string): void {
    const notice = rule.onlyCounts ? wouldDropNotice(rule.drop, example) : dropNotice(rule.drop, example);
    if (notice === undefined) return;
    const nowMs = this.#host.clock.monotonicMs();
    const missing = sender === "" ? PERSISTENCE.polls : PERSISTENCE.samples;
    const key = `${noticeKey(notice)} ${sender}`;
    const series = this.#series.get(key) ?? { notice, firstMs: nowMs, lastMs: nowMs, missing };
    putRecent(this.#series, key, { ...series, lastMs: nowMs, missing: series.missing - 1 }, MAX_SERIES);
  }

  #assess(): void {
    const { clock, requestApply } = this.#host;
    const { pauseMs, spanMs } = PERSISTENCE;
    const byName = new Map<string, PodNotice>();
    for (const [key, { firstMs, lastMs, missing, notice }] of this.#series) {
      if (clock.monotonicMs() - lastMs >= pauseMs) {
        this.#series.delete(key);
        continue;
      }
      const isPersistent = lastMs - firstMs >= spanMs && missing <= 0;
      if (!isPersistent) continue;
      // Prefer the sender that is already reported, so that the node's report does not change with every packet.
      if (!byName.has(noticeKey(notice)) || this.#notices.includes(notice)) byName.set(noticeKey(notice), notice);
    }
    const previous = this.#notices;
    this.#notices = [...byName.values()];
    if (new Set(previous).symmetricDifference(new Set(this.#notices)).size > 0) requestApply();
  }
}

function dropNotice(name: DropName, example: string): PodNotice | undefined {
  const { drops, remedy } = BUILT_IN_DROPS[name];
  if (remedy === undefined) return undefined;
  const message = `The built-in rule ${name} keeps dropping ${drops}${example}`;
  return { kind: "PacketsDropped", subject: name, message, remedy };
}

function wouldDropNotice(name: DropName, example: string): PodNotice | undefined {
  // Every bridge floods frames to ports that they are not for, and dropping those copies is harmless.
  if (name === "bridge-destination") return undefined;
  const { drops, remedy = GENERAL_REMEDY } = BUILT_IN_DROPS[name];
  const message = `With the cluster's first policy, the built-in rule ${name} would start to drop ${drops}${example}`;
  return { kind: "PacketsWouldDrop", subject: name, message, remedy };
}

function noticeKey({ kind, subject }: PodNotice): string {
  return `${kind} ${subject}`;
}
