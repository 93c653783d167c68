import { hash } from "node:crypto";
import { getOrInsert, pluralize, truncate } from "@bulrush/base";
import {
  addFlows,
  DEFAULT_FLOW_LIMIT,
  type FlowGap,
  flowKey,
  type FlowPeer,
  type FlowQuery,
  type FlowRecord,
  localEnd,
  type RecordedFlow,
} from "@bulrush/proto/flows";

/** A flow counts against the limit once for each such part of its JSON, so that the limit also bounds memory. */
const BYTES_PER_WEIGHT = 4096;
/** Further gaps of one kind and namespace are summarized. */
const MAX_LISTED_GAPS = 20;
const MAX_GAP_GROUPS = 2000;

interface Entry {
  readonly key: string;
  readonly flow: RecordedFlow;
  readonly weight: number;
  /** The node that has reported the flow, or "" if several have. */
  readonly node: string;
}

/**
 * Sums the records of many nodes in bounded memory. Beyond the query's limit, namespaces get equal shares, and within a
 * namespace nodes do. Unverified flows share with those of hosts, so a node gains nothing by inventing namespaces.
 */
export class FlowMerger {
  readonly #limit: number;
  readonly #period: Pick<FlowGap, "fromMs" | "toMs">;
  readonly #entries = new Map<string, Entry>();
  /** Most of a flow's size is in its peers, which many flows have in common. */
  readonly #peers = new Map<string, FlowPeer>();
  readonly #gaps = new Map<string, { readonly listed: FlowGap[]; rest?: FlowGap; restCount: number }>();
  readonly #truncated = new Set<string | undefined>();
  #addedWeight = 0;
  #nodes = 0;
  #fromMs: number;

  constructor({ sinceMs = 0, untilMs = Infinity, limit = DEFAULT_FLOW_LIMIT }: FlowQuery, nowMs: number) {
    this.#limit = limit;
    const toMs = (this.#fromMs = Math.min(untilMs, Math.floor(nowMs)));
    this.#period = { fromMs: Math.min(sinceMs, toMs), toMs };
  }

  addFlow(added: RecordedFlow, bytes = 1): void {
    const key = hash("sha256", flowKey(added), "base64");
    const known = this.#entries.get(key);
    const ends = { source: this.#intern(added.source), destination: this.#intern(added.destination) };
    const weight = Math.ceil(bytes / BYTES_PER_WEIGHT);
    const node = known === undefined || known.node === added.node ? added.node : "";
    this.#entries.set(key, { key, flow: addFlows(known?.flow, { ...added, ...ends }), weight, node });
    this.#addedWeight += weight;
    // Trimming visits every flow, so it waits for a fraction of the limit.
    if (this.#addedWeight > Math.max(this.#limit, DEFAULT_FLOW_LIMIT) / 4)
      this.#trim(Math.max(this.#limit, DEFAULT_FLOW_LIMIT));
  }

  /** Adds a gap, which by default lasts for the whole period. */
  addGap({ namespace, ...details }: Pick<FlowGap, "kind" | "message"> & Partial<FlowGap>): void {
    const gap: FlowGap = {
      ...this.#period,
      node: "",
      ...details,
      message: truncate(details.message, 400),
      ...(namespace !== undefined && this.#gaps.size < MAX_GAP_GROUPS && { namespace: truncate(namespace, 253) }),
    };
    const key = `${gap.kind} ${gap.namespace ?? ""}`;
    const group = getOrInsert(this.#gaps, key, () => ({ listed: [], restCount: 0 }));
    if (group.listed.length < MAX_LISTED_GAPS) return void group.listed.push(gap);
    const { fromMs, toMs } = group.rest ?? gap;
    group.rest = { ...gap, node: "", fromMs: Math.min(fromMs, gap.fromMs), toMs: Math.max(toMs, gap.toMs) };
    group.restCount++;
  }

  /** Counts the nodes of a complete answer. */
  addEnd({ fromMs, nodes }: Pick<FlowRecord, "fromMs" | "nodes">): void {
    this.#nodes += nodes;
    if (nodes > 0) this.#fromMs = Math.min(this.#fromMs, Math.max(this.#period.fromMs, fromMs));
  }

  /** Returns the sum. Call once. */
  finish(): FlowRecord {
    this.#trim(this.#limit);
    const message = `More flows match than the limit of ${this.#limit}; narrow the query`;
    for (const namespace of this.#truncated)
      this.addGap({ kind: "truncated", message, ...(namespace !== undefined && { namespace }) });
    const gaps = [...this.#gaps.values()].flatMap(({ listed, rest, restCount }) => {
      const summary = `At least ${pluralize(restCount, "more gap")}, such as: ${rest?.message}`;
      return rest === undefined ? listed : [...listed, { ...rest, message: summary }];
    });
    return {
      fromMs: this.#fromMs,
      toMs: this.#period.toMs,
      nodes: this.#nodes,
      flows: Array.from(this.#entries.values(), ({ flow }) => flow).sort((a, b) => b.lastMs - a.lastMs),
      gaps: gaps.map((gap) => (gap.fromMs === 0 ? { ...gap, fromMs: Math.min(this.#fromMs, gap.toMs) } : gap)),
    };
  }

  #intern(peer: FlowPeer): FlowPeer {
    const key = hash("sha256", JSON.stringify(peer), "base64");
    if (!this.#peers.has(key)) this.#peers.set(key, peer);
    return this.#peers.get(key) ?? peer;
  }

  #trim(limit: number): void {
    this.#addedWeight = 0;
    this.#peers.clear();
    const all = [...this.#entries.values()];
    if (weightOf(all) <= limit) return;
    const ownerOf = ({ flow }: Entry): string => (flow.unverified ? "" : (localEnd(flow).namespace ?? ""));
    const nodeOf = ({ node }: Entry): string => node;
    for (const [ofNamespace, namespaceShare] of fairShares(all, ownerOf, limit))
      for (const [ofNode, share] of fairShares(ofNamespace, nodeOf, namespaceShare)) {
        let free = share;
        for (const entry of ofNode.sort((a, b) => b.flow.lastMs - a.flow.lastMs)) {
          if (free <= 0) {
            this.#entries.delete(entry.key);
            this.#truncated.add(ownerOf(entry) || undefined);
          }
          free -= entry.weight;
        }
      }
  }
}

function weightOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, { weight }) => sum + weight, 0);
}

/** Divides `total` between owners by max-min fairness, and yields the entries and share of each that exceeds its own. */
function* fairShares(all: readonly Entry[], ownerOf: (entry: Entry) => string, total: number) {
  const owners = Array.from(Map.groupBy(all, ownerOf).values(), (entries) => ({ entries, weight: weightOf(entries) }));
  let free = total;
  for (const [i, { entries, weight }] of owners.sort((a, b) => a.weight - b.weight).entries()) {
    const share = Math.min(weight, Math.ceil(free / (owners.length - i)));
    free -= share;
    if (share < weight) yield [entries, share] as const;
  }
}
