/**
 * Describing a flow, cloning it to the agent's thread and hashing it there costs as much as reading ten connections. A
 * recurring flow is therefore described once, and then reported by an ID.
 *
 * Summing its connections here for longer would save as much. But only the agent's spool knows where a total must end:
 * at a bucket of the manager's clock, at a new owner of an address, and at an upload that claims to be complete.
 */
import { getOrInsert } from "@bulrush/base";
import { type FlowBatch, type ObservedFlow, pushRepeat } from "../../api/flow-record.ts";
import { countsOf, type Tally, type TallyPart, toObservedFlow } from "./tally.ts";

/** The flows that have an ID, which the agent's thread also keeps. Further ones are reported whole. */
const MAX_IDS = 4096;
const ENDS = ["source", "destination"] as const;

/** A flow that has an ID, with everything that can differ between the flows of one tally key. */
interface Described extends Pick<Tally, "pod" | "peer" | "verdicts" | "loggedBy"> {
  readonly id: number;
  readonly domain: string | undefined;
  readonly resolver: string | undefined;
}

/** Collects tallies into batches. Every batch that `take` returns must reach the same `FlowBatchReader`. */
export class BatchWriter {
  readonly #isHostAddress: (address: string) => boolean;
  /** By tally key. */
  readonly #described = new Map<string, Described[]>();
  #nextId = 0;
  #flows: ObservedFlow[] = [];
  #ids: (number | undefined)[] = [];
  #repeats: number[] = [];

  constructor(isHostAddress: (address: string) => boolean) {
    this.#isHostAddress = isHostAddress;
  }

  /** The number of flows that the next batch reports whole. */
  get wholeFlows(): number {
    return this.#flows.length;
  }

  add(tally: Tally, part: TallyPart): void {
    const id = tally.isRecurring ? this.#findId(tally, part) : undefined;
    if (id !== undefined) return pushRepeat(this.#repeats, id, countsOf(tally, part));
    const flow = toObservedFlow(tally, part);
    const hostEnds = ENDS.filter((end) => this.#isHostAddress(flow[end]));
    this.#flows.push(hostEnds.length > 0 ? { ...flow, hostEnds } : flow);
    this.#ids.push(tally.isRecurring ? this.#assignId(tally, part) : undefined);
  }

  /** Ends the batch. Returns `undefined` if it would be empty. */
  take(gaps: FlowBatch["gaps"]): FlowBatch | undefined {
    if (this.#flows.length === 0 && this.#repeats.length === 0 && gaps.length === 0) return undefined;
    const batch = { flows: this.#flows, ids: this.#ids, repeats: new Float64Array(this.#repeats), gaps };
    this.#flows = [];
    this.#ids = [];
    this.#repeats = [];
    return batch;
  }

  /** Cancels all IDs. Call it between batches, whenever the host's addresses may have changed. */
  forget(): void {
    this.#described.clear();
    this.#nextId = 0;
  }

  #findId({ key, loggedBy, peer, pod, verdicts }: Tally, { domain, resolver }: TallyPart): number | undefined {
    for (const each of this.#described.get(key) ?? []) {
      const hasSameEnds = each.pod === pod && each.peer === peer;
      const hasSameRules = each.verdicts === verdicts && each.loggedBy === loggedBy;
      if (hasSameEnds && hasSameRules && each.domain === domain && each.resolver === resolver) return each.id;
    }
    return undefined;
  }

  #assignId({ key, loggedBy, peer, pod, verdicts }: Tally, { domain, resolver }: TallyPart): number | undefined {
    if (this.#nextId >= MAX_IDS) return undefined;
    const id = this.#nextId++;
    getOrInsert(this.#described, key, () => []).push({ id, pod, peer, verdicts, loggedBy, domain, resolver });
    return id;
  }
}
