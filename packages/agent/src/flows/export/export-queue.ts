import { messageOf, truncate } from "@bulrush/base";
import { addFlows, type FlowGap, type RecordedFlow } from "@bulrush/proto/flows";
import type { Counter, Logger } from "@bulrush/service";
import { type Account, Quota } from "../quota.ts";
import { totalsOf, weightOf } from "../totals.ts";

/** A flow with many labels counts as several. See {@link Quota} for the share of one namespace. */
const MAX_QUEUED_FLOWS = 10_000;
const MAX_QUEUED_GAPS = 100;
/** Bounds the size of a request, and the time for which its encoding occupies the main thread. */
const BATCH_CHARACTERS = 128 * 1024;

export interface Line {
  readonly entry: RecordedFlow | { readonly gap: FlowGap };
  /** The entry as JSON. */
  readonly text: string;
}

/** Writes lines to a target. Rejects if any of them may not have arrived. */
export type Send = (lines: readonly Line[]) => Promise<void>;

interface ExportQueueOptions {
  readonly node: string;
  readonly send: Send;
  readonly logger: Logger;
  readonly sent: Counter;
  readonly dropped: Counter;
}

/**
 * Sums the flows that wait for one target, and sends them one batch at a time.
 *
 * A failed batch becomes a gap, because sending it again could count its connections twice. Gaps go first and are
 * repeated until they arrive, so an outage costs one batch and whatever exceeds the queue.
 */
export class ExportQueue {
  /** The number of flows that are queued or being sent. */
  size = 0;
  isFailing = false;
  readonly #options: ExportQueueOptions;
  readonly #flows = new Map<string, { readonly account: Account; readonly weight: number; flow: RecordedFlow }>();
  readonly #quota = new Quota(MAX_QUEUED_FLOWS);
  readonly #gaps = new Map<string, FlowGap>();
  /** Limits the warnings to one per flush. */
  #hasOverflowed = false;
  #flushing: Promise<void> | undefined;

  constructor(options: ExportQueueOptions) {
    this.#options = options;
  }

  add(flows: readonly RecordedFlow[], gaps: readonly FlowGap[]): void {
    for (const gap of gaps) this.#addGap(gap);
    for (const flow of flows) this.#addFlow(flow);
  }

  /** Sends the queued gaps and flows, or joins the flush that is in progress. Never rejects. */
  flush(): Promise<void> {
    this.#flushing ??= this.#sendAll().finally(() => (this.#flushing = undefined));
    return this.#flushing;
  }

  async #sendAll(): Promise<void> {
    const gaps = [...this.#gaps.values()].map((gap) => lineOf({ gap }));
    this.#gaps.clear();
    this.#hasOverflowed = false;
    if (gaps.length > 0) await this.#send(gaps);
    // Flows that arrive meanwhile wait for the next flush, so that a flood cannot prolong this one.
    const due = [...this.#flows];
    let batch: Line[] = [];
    let characters = 0;
    for (const [i, [key, { account, weight, flow }]] of due.entries()) {
      if (this.isFailing) return;
      this.#flows.delete(key);
      this.#quota.charge(account, -weight);
      const line = lineOf(flow);
      batch.push(line);
      characters += line.text.length;
      if (characters < BATCH_CHARACTERS && i < due.length - 1) continue;
      await this.#send(batch);
      this.size -= batch.length;
      batch = [];
      characters = 0;
    }
  }

  #addFlow(flow: RecordedFlow): void {
    const account = totalsOf(flow);
    const { key, namespace } = account;
    const queued = this.#flows.get(key);
    if (queued !== undefined) {
      queued.flow = addFlows(queued.flow, flow);
      return;
    }
    const weight = weightOf(account);
    if (this.#quota.admit(account, weight)) {
      this.#flows.set(key, { account, weight, flow });
      this.size++;
      return;
    }
    if (!this.#hasOverflowed) this.#options.logger.warn("Dropping flows: the export queue is full", { namespace });
    this.#hasOverflowed = true;
    this.#drop(flow, { kind: "over-limit", message: "The export queue was full", ...(namespace && { namespace }) });
  }

  async #send(lines: readonly Line[]): Promise<void> {
    const { send, sent, logger } = this.#options;
    try {
      await send(lines);
      sent.inc(lines.filter(({ entry }) => !("gap" in entry)).length);
      if (this.isFailing) logger.info("Flow export resumed");
      this.isFailing = false;
    } catch (error) {
      const cause = truncate(messageOf(error), 200);
      if (!this.isFailing) logger.warn("Failed to export flows", { cause });
      this.isFailing = true;
      for (const { entry } of lines) {
        if ("gap" in entry) this.#addGap(entry.gap);
        else this.#drop(entry, { kind: "storage", message: `The export failed: ${cause}` });
      }
    }
  }

  #drop({ firstMs, lastMs }: RecordedFlow, cause: Pick<FlowGap, "kind" | "message" | "namespace">): void {
    this.#options.dropped.inc();
    this.#addGap({ ...cause, node: this.#options.node, fromMs: firstMs, toMs: lastMs });
  }

  /** Merges the gaps of one kind and namespace. If too many namespaces have one, the gap covers the whole node. */
  #addGap(gap: FlowGap): void {
    const { namespace, ...wholeNode } = gap;
    const key = `${gap.kind}/${namespace ?? ""}`;
    if (namespace !== undefined && !this.#gaps.has(key) && this.#gaps.size >= MAX_QUEUED_GAPS)
      return this.#addGap(wholeNode);
    const { fromMs, toMs } = this.#gaps.get(key) ?? gap;
    this.#gaps.set(key, { ...gap, fromMs: Math.min(fromMs, gap.fromMs), toMs: Math.max(toMs, gap.toMs) });
  }
}

function lineOf(entry: Line["entry"]): Line {
  return { entry, text: JSON.stringify(entry) };
}
