/**
 * Keeps the label sets that each end of a flow has had. They are not part of the flow's key, or else every release
 * and every pod of a StatefulSet would multiply the flow and its counts.
 *
 * While a flow has one label set at each end, these have the flow's times, and repeats do not update their rows.
 */
import { getOrInsert, maxOf } from "@bulrush/base";
import { sql } from "kysely";
import type { CompactPeer } from "../naming/label-sets.ts";
import type { FlowTimes } from "../naming/lease-index.ts";
import type { Database } from "../storage/database.ts";
import { type EndRow, type FlowRow, type FlowSide, SIDES } from "../storage/schema.ts";
import { loadRows, saveRows, selectRows } from "../storage/sql.ts";

/** An end that gets a further label set loses the one that was used longest ago. */
const MAX_LABEL_SETS = 9;
const KEY = ["flow_id", "side", "serial"];

/** The `serial` of the label set at each end of a connection. */
export type EndSerials = Readonly<Record<FlowSide, number>>;
export type EndUse = Pick<EndRow, "flow_id" | "side" | "serial" | "last_ms">;

/** The ends of the flows of one transaction. */
export class FlowEnds {
  readonly #rowsByFlow: Map<number, EndRow[]>;
  readonly #changed = new Set<EndRow>();
  readonly #removed: EndRow[] = [];

  private constructor(rows: readonly EndRow[]) {
    this.#rowsByFlow = Map.groupBy(rows, ({ flow_id }) => flow_id);
  }

  static async load(db: Database, flowIds: readonly number[]): Promise<FlowEnds> {
    return new FlowEnds(await loadRows(db, "flow_ends", "flow_id", flowIds));
  }

  /** Notes both ends of a connection. Call it before `flow.last_ms` includes that connection. */
  addBoth(flow: FlowRow, connection: Record<FlowSide, CompactPeer> & FlowTimes): EndSerials {
    const [source = 0, destination = 0] = SIDES.map((side) => this.add(flow, side, connection[side], connection));
    return { source, destination };
  }

  /** Notes a peer at one end of a flow, and returns the serial of its label set. May set `has_several_label_sets`. */
  add(flow: FlowRow, side: FlowSide, peer: CompactPeer, { firstMs, lastMs }: FlowTimes): number {
    const rows = getOrInsert(this.#rowsByFlow, flow.id, () => []);
    const sample = sampleOf(peer);
    let row = rows.find((each) => each.side === side && each.label_set_id === sample.label_set_id);
    if (row === undefined) {
      const serial = this.#makeRoom(flow, side, rows);
      row = { flow_id: flow.id, side, serial, first_ms: firstMs, last_ms: lastMs, ...sample };
      rows.push(row);
    }
    if (lastMs >= row.last_ms) Object.assign(row, sample, { last_ms: lastMs });
    row.first_ms = Math.min(row.first_ms, firstMs);
    this.#changed.add(row);
    return row.serial;
  }

  async save(db: Database): Promise<void> {
    await saveRows(db, "flow_ends", this.#changed, KEY);
    const keys = this.#removed.map(({ flow_id, side, serial }) => ({ flow_id, side, serial }));
    if (keys.length > 0)
      await sql`DELETE FROM flow_ends WHERE (flow_id, side, serial) IN (${selectRows(db, "flow_ends", keys)})`.execute(
        db,
      );
  }

  /** Prepares for another label set at one end, and returns its serial. */
  #makeRoom(flow: FlowRow, side: FlowSide, rows: EndRow[]): number {
    const siblings = rows.filter((row) => row.side === side);
    if (siblings.length === 0) return 0;
    if (!flow.has_several_label_sets) {
      flow.has_several_label_sets = 1;
      for (const row of rows) {
        row.last_ms = Math.max(row.last_ms, flow.last_ms);
        this.#changed.add(row);
      }
    }
    if (siblings.length >= MAX_LABEL_SETS) {
      const oldest = siblings.reduce((a, b) => (b.last_ms < a.last_ms ? b : a));
      rows.splice(rows.indexOf(oldest), 1);
      this.#changed.delete(oldest);
      this.#removed.push(oldest);
    }
    return maxOf(siblings.map(({ serial }) => serial)) + 1;
  }
}

/** Notes that label sets were still in use at these times. */
export async function touchEnds(db: Database, uses: readonly EndUse[]): Promise<void> {
  if (uses.length === 0) return;
  await sql`
    UPDATE flow_ends SET last_ms = used.last_ms
    FROM (
      SELECT flow_id, side, serial, max(last_ms) AS last_ms FROM (${selectRows(db, "flow_ends", uses)}) AS uses
      GROUP BY flow_id, side, serial
    ) AS used
    WHERE flow_ends.flow_id = used.flow_id AND flow_ends.side = used.side AND flow_ends.serial = used.serial
      AND flow_ends.last_ms < used.last_ms`.execute(db);
}

function sampleOf(peer: CompactPeer): Pick<EndRow, "label_set_id" | "address" | "pod" | "node" | "pod_details"> {
  const { labels, namespaceLabels, serviceAccount, ports } = peer;
  return {
    label_set_id: peer.labelSetId ?? null,
    address: peer.address,
    pod: peer.pod ?? null,
    node: peer.node ?? null,
    pod_details: labels === undefined ? null : JSON.stringify({ labels, namespaceLabels, serviceAccount, ports }),
  };
}
