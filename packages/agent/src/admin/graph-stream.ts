import { once } from "node:events";
import { PassThrough } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { type Clock, messageOf } from "@bulrush/base";
import type { ToDataplane } from "@bulrush/proto";
import { type Logger, type Reply, textReply } from "@bulrush/runtime";
import type { LiveDataplane } from "../pipeline/live-dataplane.ts";
import { replay } from "../graph/replay.ts";

/** Concurrent readers of the graph stream. A further reader gets HTTP 429. */
const MAX_READERS = 4;
/** Limit on the fields and list items that wait for a reader, besides the batch being written and the newest one. */
const MAX_BACKLOG_VALUES = 250_000;
/** A reader that leaves a write blocked for this long is disconnected. */
const WRITE_TIMEOUT_MS = 30_000;
/** Number of characters that are encoded per turn of the event loop. */
const CHUNK_LENGTH = 16_384;

export type GraphOutput = Pick<LiveDataplane, "state" | "changes">;

/**
 * Streams the graph's current state and then its changes, as one JSON message per line. The dataplane's path only queues
 * references to the immutable messages; they are encoded as the reader takes them. A slow reader is disconnected.
 */
export function graphReply({ state, changes }: GraphOutput, clock: Clock, logger: Logger): Reply {
  if (changes.listenerCount("batch") >= MAX_READERS)
    return textReply(429, `The graph stream already has ${MAX_READERS} readers\n`);
  const body = new PassThrough();
  const closed = new AbortController();
  const { signal } = closed;
  const queue: { messages: readonly ToDataplane[]; size: number }[] = [{ messages: [...replay(state)], size: 0 }];
  let backlog = 0;
  let wake = (): void => {};

  function drop(reason: string): void {
    if (!body.destroyed) logger.warn("Disconnected a reader of the graph stream", { reason });
    body.destroy();
  }

  function onBatch(messages: readonly ToDataplane[]): void {
    if (backlog > MAX_BACKLOG_VALUES) return drop(`it is more than ${MAX_BACKLOG_VALUES} values behind`);
    const size = countValues(messages);
    queue.push({ messages, size });
    backlog += size;
    wake();
  }

  async function writeNextBatch(): Promise<void> {
    const batch = queue.shift();
    if (batch === undefined) return new Promise((resolve) => (wake = resolve));
    backlog -= batch.size;
    await setImmediate();
    for (const chunk of chunksOf(batch.messages)) {
      if (!body.write(chunk)) {
        const cancel = clock.after(WRITE_TIMEOUT_MS, () => drop(`it read nothing for ${WRITE_TIMEOUT_MS} ms`));
        await once(body, "drain", { signal }).finally(cancel);
      }
      await setImmediate();
    }
  }

  async function writeUntilClosed(): Promise<void> {
    while (!signal.aborted) await writeNextBatch();
  }

  const onReset = (): void => drop("the calculation graph was rebuilt");
  changes.on("batch", onBatch).on("reset", onReset);
  body.once("close", () => {
    changes.off("batch", onBatch).off("reset", onReset);
    closed.abort();
    wake();
  });
  writeUntilClosed().catch((error: unknown) => drop(messageOf(error)));
  return { status: 200, contentType: "application/x-ndjson", body };
}

/** Counts fields and list items, without visiting the items of the collections that can be very large. */
function countValues(value: unknown): number {
  if (typeof value !== "object" || value === null) return 1;
  if (value instanceof Map) return 1 + value.size;
  if (Array.isArray(value) && typeof value[0] === "string") return 1 + value.length;
  return Object.values(value).reduce((sum: number, item) => sum + countValues(item), 1);
}

function* chunksOf(messages: readonly ToDataplane[]): Generator<string> {
  let chunk = "";
  for (const message of messages) {
    for (const token of jsonTokens(message)) {
      chunk += token;
      if (chunk.length < CHUNK_LENGTH) continue;
      yield chunk;
      chunk = "";
    }
    chunk += "\n";
  }
  yield chunk;
}

/** Encodes JSON piece by piece, because one IP set can take megabytes. A Map's undefined values become null. */
function* jsonTokens(value: unknown): Generator<string> {
  if (typeof value !== "object" || value === null) {
    yield JSON.stringify(value ?? null);
    return;
  }
  const isArray = Array.isArray(value);
  const entries: Iterable<[unknown, unknown]> =
    isArray || value instanceof Map ? value.entries() : Object.entries(value).filter(([, item]) => item !== undefined);
  let separator = "";
  yield isArray ? "[" : "{";
  for (const [key, item] of entries) {
    yield isArray ? separator : `${separator}${JSON.stringify(key)}:`;
    yield* jsonTokens(item);
    separator = ",";
  }
  yield isArray ? "]" : "}";
}
