import type { FlowGap } from "@bulrush/proto/flows";

/** A gap of this node. */
export type Gap = Omit<FlowGap, "node">;

/** Like gaps that are at most this far apart become one. */
const JOIN_MS = 10_000;
/** Gaps kept in one group. Beyond this number, gaps that are close in time are merged. */
const MAX_PER_GROUP = 10;
/** Beyond this number of gaps, those of further namespaces count for the whole node. */
const MAX_GAPS = 200;
/** Ends the message of a gap that includes times without a loss. */
const WIDENED = " (at times)";

/** A bounded list of gaps. To stay within its bounds it widens gaps, and never forgets one. */
export class GapList {
  /** By kind and namespace, oldest first. */
  readonly #groups = new Map<string, Gap[]>();
  #size = 0;

  /** An empty namespace stands for the whole node. */
  add({ namespace = "", ...gap }: Gap): void {
    // Partial gaps last, so one would hide the cause of another.
    const key = `${gap.kind} ${gap.kind === "partial" ? gap.message : namespace}`;
    const group = this.#groups.get(key) ?? [];
    const isFull = this.#size >= MAX_GAPS && namespace !== "";
    if (isFull && group.length === 0) return this.add(gap);
    const sorted = [...group, namespace === "" ? gap : { ...gap, namespace }].sort((a, b) => a.fromMs - b.fromMs);
    let joined = join(sorted, JOIN_MS);
    for (let withinMs = JOIN_MS; joined.length > (isFull ? group.length : MAX_PER_GROUP); withinMs *= 2)
      joined = join(joined, withinMs);
    this.#size += joined.length - group.length;
    this.#groups.set(key, joined);
  }

  list(): Gap[] {
    return [...this.#groups.values()].flat();
  }

  /** Removes and returns all gaps. */
  take(): Gap[] {
    const gaps = this.list();
    this.#groups.clear();
    this.#size = 0;
    return gaps;
  }
}

function join(sorted: readonly Gap[], withinMs: number): Gap[] {
  const joined: Gap[] = [];
  for (const gap of sorted) {
    const last = joined.at(-1);
    if (last === undefined || gap.fromMs - last.toMs > withinMs) joined.push(gap);
    else joined[joined.length - 1] = span(last, gap);
  }
  return joined;
}

function span(first: Gap, next: Gap): Gap {
  const isWidened = next.fromMs - first.toMs > JOIN_MS || first.message.endsWith(WIDENED);
  const message = isWidened && !next.message.endsWith(WIDENED) ? next.message + WIDENED : next.message;
  return { ...next, message, fromMs: first.fromMs, toMs: Math.max(first.toMs, next.toMs) };
}
