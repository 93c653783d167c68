import { compareStrings } from "@bulrush/base";
import type { DeniedFlowView } from "@bulrush/proto/admin";
import { FairPool } from "@bulrush/service";

const MAX_FLOWS = 5000;
const MAX_FLOWS_PER_NODE = 1000;
/** A flow is no longer listed this long after its last packet. */
const RETENTION_MS = 3_600_000;

/**
 * Holds recent flows, and lists the changes since a cursor. A full table evicts the least recently updated flow of the
 * reporter that has the most. A node at its own limit evicts one of the source address that has the most.
 *
 * Invariant: a key is in `#entries`, `#byReporter` and its node's pool, or in none. `#byNode` has no empty pool.
 */
export class FlowTable {
  readonly #epoch: string;
  readonly #entries = new Map<string, { readonly flow: DeniedFlowView; readonly sequence: number }>();
  readonly #byReporter = new FairPool<string>(MAX_FLOWS);
  readonly #byNode = new Map<string, FairPool<string>>();
  #sequence = 0;

  /** @param epoch Unique per table. It keeps the cursors of other tables from selecting the wrong flows. */
  constructor(epoch: string) {
    this.#epoch = epoch;
  }

  get(key: string): DeniedFlowView | undefined {
    return this.#entries.get(key)?.flow;
  }

  /** Adds or replaces a flow. Returns the number of packets of the flows that it evicts. */
  set(key: string, flow: DeniedFlowView, reporter: string): number {
    this.#delete(key);
    this.#entries.set(key, { flow, sequence: ++this.#sequence });
    const pool = this.#byNode.get(flow.node) ?? new FairPool<string>(MAX_FLOWS_PER_NODE);
    this.#byNode.set(flow.node, pool);
    return this.#delete(pool.add(flow.source.address, key)) + this.#delete(this.#byReporter.add(reporter, key));
  }

  /** Lists the flows that were set after `cursor`, oldest first. An unknown cursor selects all flows. */
  since(cursor: string | undefined, nowMs: number): { readonly flows: DeniedFlowView[]; readonly cursor: string } {
    const prefix = `${this.#epoch}.`;
    const after = cursor?.startsWith(prefix) === true ? Number(cursor.slice(prefix.length)) || 0 : 0;
    const oldest = new Date(nowMs - RETENTION_MS).toISOString();
    const flows: DeniedFlowView[] = [];
    for (const { flow, sequence } of this.#entries.values())
      if (sequence > after && flow.lastAt > oldest) flows.push(flow);
    return { flows: flows.sort((a, b) => compareStrings(a.lastAt, b.lastAt)), cursor: `${prefix}${this.#sequence}` };
  }

  #delete(key: string | undefined): number {
    const flow = key === undefined ? undefined : this.get(key);
    if (key === undefined || flow === undefined) return 0;
    this.#entries.delete(key);
    this.#byReporter.delete(key);
    const pool = this.#byNode.get(flow.node);
    pool?.delete(key);
    if (pool?.size === 0) this.#byNode.delete(flow.node);
    return flow.packets;
  }
}
