/** Tracks how far each node has uploaded. That makes a retried upload count once, and shows the time that is missing. */
import { pushAll } from "@bulrush/base";
import type { FlowGap, FlowUpload } from "@bulrush/proto/flows";
import type { NodeRow } from "../storage/schema.ts";
import { loadRows, saveRows } from "../storage/sql.ts";
import { recordStartMs, type DatabaseTransaction } from "../storage/transaction.ts";
import { storeGaps, toGapRow } from "./gaps.ts";

/** The agents of a new install start within about this time. The wait for them is no gap. */
const FIRST_WAVE_MS = 30_000;
/** Allows for the difference between the clocks of an agent and the manager. */
const CLOCK_SLACK_MS = 5000;
/**
 * Upload streams remembered per node to detect duplicate uploads. Beyond this number, the least recently used is
 * evicted.
 */
const MAX_STREAMS = 16;

type Streams = [stream: string, lastSequence: number][];

/** The nodes of one transaction. */
export class NodeProgress {
  /** The gaps that the entered uploads stated or revealed. */
  readonly gaps: FlowGap[] = [];
  readonly #tx: DatabaseTransaction;
  readonly #nodes: Map<string, NodeRow>;
  /** The time before each new node's first upload. It matters only if the node had pods then, so it is not exported. */
  readonly #initialGaps: FlowGap[] = [];

  private constructor(tx: DatabaseTransaction, nodes: readonly NodeRow[]) {
    this.#tx = tx;
    this.#nodes = new Map(nodes.map((node) => [node.name, node]));
  }

  static async load(tx: DatabaseTransaction, names: readonly string[]): Promise<NodeProgress> {
    return new NodeProgress(tx, await loadRows(tx.db, "nodes", "name", names));
  }

  /** Returns whether an upload has been entered before. */
  has({ node, stream, sequence }: FlowUpload): boolean {
    const streams = JSON.parse(this.#nodes.get(node)?.streams ?? "[]") as Streams;
    return streams.some(([id, lastSequence]) => id === stream && lastSequence >= sequence);
  }

  /** Enters a new upload, and returns the ID of its node. */
  enter(upload: FlowUpload): number {
    const { state, nowMs } = this.#tx;
    // No node can move the start back, which would lower the coverage of all others.
    state.start_ms ??= Math.max(state.created_ms, Math.min(upload.fromMs, nowMs));
    const { storedSinceMs = Infinity } = upload;
    if (!this.#nodes.has(upload.node) && storedSinceMs < state.created_ms - CLOCK_SLACK_MS)
      state.lost_from_ms ??= storedSinceMs;

    const node = this.#nodes.get(upload.node) ?? this.add(upload.node, upload.fromMs);
    const otherStreams = (JSON.parse(node.streams) as Streams).filter(([id]) => id !== upload.stream);
    node.streams = JSON.stringify([...otherStreams, [upload.stream, upload.sequence]].slice(-MAX_STREAMS));
    if (upload.fromMs > node.uploaded_ms) {
      const message = "The agent was not running, or lost its spool";
      this.gaps.push({
        kind: "not-recording",
        node: node.name,
        fromMs: node.uploaded_ms,
        toMs: upload.fromMs,
        message,
      });
    }
    const stated = upload.gaps.map((gap) => ({ ...gap, node: node.name }));
    pushAll(this.gaps, stated);
    node.uploaded_ms = Math.max(node.uploaded_ms, upload.toMs);
    node.complete_ms = Math.max(node.complete_ms, Math.min(upload.completeMs, upload.toMs));
    return node.id;
  }

  /** Adds a node whose first upload starts at `fromMs`. */
  add(name: string, fromMs: number): NodeRow {
    const { state } = this.#tx;
    const startMs = recordStartMs(state);
    const isFirstWave = fromMs - startMs < FIRST_WAVE_MS;
    if (!isFirstWave) {
      const message = "No agent on the node was uploading flows";
      this.#initialGaps.push({ kind: "not-recording", node: name, fromMs: startMs, toMs: fromMs, message });
    }
    const node = {
      id: state.next_id++,
      name,
      expected_from_ms: isFirstWave ? Math.max(fromMs, startMs) : startMs,
      uploaded_ms: fromMs,
      complete_ms: fromMs,
      streams: "[]",
    };
    this.#nodes.set(name, node);
    return node;
  }

  async save(): Promise<void> {
    const { db } = this.#tx;
    const gaps = [...this.#initialGaps, ...this.gaps].map((gap) => toGapRow(gap));
    await saveRows(db, "nodes", this.#nodes.values());
    await storeGaps(db, gaps);
  }
}
