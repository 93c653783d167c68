import { addCount, messageOf, truncate } from "@bulrush/base";
import { type FlowGap, localEnd, type RecordedFlow } from "@bulrush/proto/flows";
import type { Counter, Logger } from "@bulrush/runtime";

/** A namespace may use only as much of the queue as it leaves free. */
const MAX_QUEUED_BYTES = 32 * 1024 * 1024;
/** Distinct gaps that wait for export. Further ones are merged without their node and namespace. */
const MAX_QUEUED_GAPS = 1000;
/** Bounds the size of a request, and the time for which its encoding occupies the main thread. */
const BATCH_BYTES = 512 * 1024;

export type ExportEntry = RecordedFlow | { readonly gap: FlowGap };

/** Writes entries, each as JSON, to a target. Rejects if any of them may not have arrived. */
export type Send = (lines: readonly string[]) => Promise<void>;

interface ExportQueueOptions {
  readonly send: Send;
  readonly logger: Logger;
  readonly sent: Counter;
  readonly dropped: Counter;
}

/**
 * Holds the flows that wait for one target, and sends them one batch at a time.
 *
 * A failed batch becomes a gap, because sending it again could count its connections twice. Gaps go first and are
 * repeated until they arrive, so an outage costs one batch and whatever exceeds the queue.
 */
export class ExportQueue {
  isFailing = false;
  readonly #options: ExportQueueOptions;
  readonly #lines: { readonly text: string; readonly account: string }[] = [];
  readonly #used = new Map<string, number>();
  readonly #gaps = new Map<string, FlowGap>();
  #free = MAX_QUEUED_BYTES;
  #flushing: Promise<void> | undefined;

  constructor(options: ExportQueueOptions) {
    this.#options = options;
  }

  add(flows: readonly RecordedFlow[], gaps: readonly FlowGap[]): void {
    for (const gap of gaps) this.#addGap(gap);
    for (const flow of flows) {
      const text = JSON.stringify(flow);
      // The namespace that opened the connections pays. A node that invents namespaces gains nothing.
      const account = flow.unverified ? "" : (flow.source.namespace ?? `to ${flow.destination.namespace}`);
      if ((this.#used.get(account) ?? 0) + text.length > this.#free) {
        this.#drop(flow, "over-limit", "The export queue was full");
        continue;
      }
      this.#charge(account, text.length);
      this.#lines.push({ text, account });
    }
  }

  /** Sends the queued gaps and flows, or joins the flush that is in progress. Never rejects. */
  flush(): Promise<void> {
    this.#flushing ??= this.#sendAll().finally(() => (this.#flushing = undefined));
    return this.#flushing;
  }

  async #sendAll(): Promise<void> {
    const gaps = Array.from(this.#gaps.values(), (gap) => JSON.stringify({ gap }));
    this.#gaps.clear();
    if (gaps.length > 0) await this.#send(gaps);
    // Flows that arrive meanwhile wait for the next flush, so that a flood cannot hold back gaps.
    let due = this.#lines.length;
    while (due > 0 && !this.isFailing) {
      const batch = this.#takeBatch(due);
      due -= batch.length;
      const isSent = await this.#send(batch);
      if (isSent) this.#options.sent.inc(batch.length);
    }
  }

  /** Removes at most `maxLines` from the queue. The line that exceeds BATCH_BYTES is the batch's last. */
  #takeBatch(maxLines: number): string[] {
    const batch: string[] = [];
    let bytes = 0;
    for (const { text, account } of this.#lines) {
      if (batch.length >= maxLines || bytes > BATCH_BYTES) break;
      batch.push(text);
      bytes += text.length;
      this.#charge(account, -text.length);
    }
    this.#lines.splice(0, batch.length);
    return batch;
  }

  #charge(account: string, bytes: number): void {
    addCount(this.#used, account, bytes);
    this.#free -= bytes;
  }

  async #send(lines: readonly string[]): Promise<boolean> {
    const { send, logger } = this.#options;
    try {
      await send(lines);
      if (this.isFailing) logger.info("Flow export resumed");
      this.isFailing = false;
    } catch (error) {
      const cause = truncate(messageOf(error), 200);
      if (!this.isFailing) logger.warn("Failed to export flows", { cause });
      this.isFailing = true;
      for (const entry of lines.map((line) => JSON.parse(line) as ExportEntry)) {
        if ("gap" in entry) this.#addGap(entry.gap);
        else this.#drop(entry, "storage", `The export failed: ${cause}`);
      }
    }
    return !this.isFailing;
  }

  #drop(flow: RecordedFlow, kind: FlowGap["kind"], message: string): void {
    const { namespace } = localEnd(flow);
    const scope = kind === "over-limit" && namespace !== undefined && { namespace };
    this.#options.dropped.inc();
    this.#addGap({ kind, node: flow.node, ...scope, fromMs: flow.firstMs, toMs: flow.lastMs, message });
  }

  /** Merges the gaps of one kind, node and namespace. If there are too many, a gap covers the whole cluster. */
  #addGap(added: FlowGap): void {
    const keyOf = ({ kind, node, namespace }: FlowGap): string => [kind, node, namespace].join();
    const { namespace: _, ...unscoped } = added;
    const fits = this.#gaps.size < MAX_QUEUED_GAPS || this.#gaps.has(keyOf(added));
    const gap = fits ? added : { ...unscoped, node: "" };
    const { fromMs, toMs } = this.#gaps.get(keyOf(gap)) ?? gap;
    this.#gaps.set(keyOf(gap), { ...gap, fromMs: Math.min(fromMs, gap.fromMs), toMs: Math.max(toMs, gap.toMs) });
  }
}
