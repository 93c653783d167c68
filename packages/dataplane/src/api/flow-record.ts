import { must } from "@bulrush/base";
import type { FlowGap, RecordedFlow } from "@bulrush/proto/flows";

/** The rule that logged a packet, as encoded in its NFLOG prefix. */
export interface FlowSource {
  readonly verdict: "deny" | "log";
  readonly direction: "ingress" | "egress";
  /** Tier name. Empty if a profile or the endpoint's default deny produced the verdict. */
  readonly tier: string;
  /** Policy or profile, such as "np/default/allow-dns", "gnp/base" or "profile NAME". Empty for a default deny. */
  readonly policy: string;
  /** Rule position, such as "rule 0", or the reason for a default deny: "end of tier" or "no profile". */
  readonly rule: string;
  /** Set for a built-in drop. `rule` is then its name. */
  readonly builtIn?: {
    /** An address of the local pod that sent the packet, whatever source address the packet has. */
    readonly sender: string | undefined;
  };
}

/**
 * The totals of like connections in about one second, seen at one local end. Supports structured cloning.
 *
 * `count` and `answered` are increments, so a late reply has `count` 0 and `answered` 1. Both are 0 for the match
 * of a Log rule whose packet was neither tracked nor denied at this end.
 */
export interface ObservedFlow extends Omit<RecordedFlow, "source" | "destination" | "node"> {
  /** The canonical address before SNAT. */
  readonly source: string;
  /** The canonical address after DNAT. */
  readonly destination: string;
  /** The workload at the local end at the time, such as `namespace/pod`. Absent if that end is the host. */
  readonly workload?: string;
  /** The workload at the other end, if that was also on this host. */
  readonly peerWorkload?: string;
  /** The ends that have an address of this host. The datastore lacks some, such as those of a pod bridge or a DNS cache. */
  readonly hostEnds?: readonly ("source" | "destination")[];
  /** For an end on a pod's second veth, the pod's primary address. The datastore knows the pod only by that. */
  readonly primary?: { readonly [End in "source" | "destination"]?: string };
  /** The address of the Service that resolved `domain`, if the dataplane cannot tell whether it is trusted. */
  readonly resolver?: string;
  /**
   * Set for connections that were found in the conntrack table, and may have been counted before. `count` and
   * `answered` are then lower bounds of the flow's totals, not increments.
   */
  readonly isOngoing?: true;
}

/** The counts and times of a flow, which change with each report. */
export type FlowCounts = Pick<ObservedFlow, "count" | "answered" | "firstMs" | "lastMs">;

/** The flows and losses since the previous batch. A {@link FlowBatchReader} must read every batch, in order. */
export interface FlowBatch {
  /** The flows that are reported whole. */
  readonly flows: readonly ObservedFlow[];
  /**
   * The ID by which later repeats refer to each of `flows`, if it has one. IDs are consecutive, and 0 cancels all
   * earlier ones.
   */
  readonly ids?: readonly (number | undefined)[];
  /** Further reports of flows that have an ID, as written by {@link pushRepeat}. */
  readonly repeats?: Float64Array;
  readonly gaps: readonly Omit<FlowGap, "node">[];
}

/** A repeat is an ID and the fields of {@link FlowCounts}. */
const REPEAT_FIELDS = 5;

/** Appends a repeat to the numbers for `FlowBatch.repeats`. */
export function pushRepeat(repeats: number[], id: number, { answered, count, firstMs, lastMs }: FlowCounts): void {
  repeats.push(id, count, answered, firstMs, lastMs);
}

/** Resolves the repeats in a dataplane's batches. `Flow` is what the consumer derives from a whole flow, once. */
export class FlowBatchReader<Flow> {
  readonly #prepare: (flow: ObservedFlow) => Flow;
  #byId: Flow[] = [];

  constructor(prepare: (flow: ObservedFlow) => Flow) {
    this.#prepare = prepare;
  }

  /** Calls `visit` for each whole flow and each repeat. */
  read({ flows, ids, repeats }: FlowBatch, visit: (flow: Flow, counts: FlowCounts) => void): void {
    for (const [index, observed] of flows.entries()) {
      const flow = this.#prepare(observed);
      const id = ids?.[index];
      if (id === 0) this.#byId = [];
      if (id !== undefined) this.#byId[id] = flow;
      visit(flow, observed);
    }
    if (repeats === undefined) return;
    for (let at = 0; at < repeats.length; at += REPEAT_FIELDS) {
      const flow = must(this.#byId[repeats[at] ?? -1], "the flow of a repeat");
      const count = repeats[at + 1] ?? 0;
      const answered = repeats[at + 2] ?? 0;
      const firstMs = repeats[at + 3] ?? 0;
      const lastMs = repeats[at + 4] ?? 0;
      visit(flow, { count, answered, firstMs, lastMs });
    }
  }
}
