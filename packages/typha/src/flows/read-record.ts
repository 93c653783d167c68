import * as v from "valibot";
import { printable } from "@bulrush/base";
import { FLOW_LIMITS } from "@bulrush/proto";
import { flowRecord, recordedFlow } from "@bulrush/proto/admin";
import type { FlowMerger } from "./flow-merger.ts";
import type { NextTurn } from "./turns.ts";

const LINE = v.union([
  recordedFlow,
  v.object({ gap: flowRecord.entries.gaps.item }),
  v.object({ end: v.pick(flowRecord, ["fromMs", "nodes"]) }),
]);

export type RecordSink = Pick<FlowMerger, "addFlow" | "addGap" | "addEnd">;

/**
 * Validates a record in the format of `recordLines` and passes it to `sink`, one chunk per turn. Rejects if the record
 * is invalid or incomplete, after it has passed on the valid part.
 */
export async function readRecord(chunks: AsyncIterable<string>, sink: RecordSink, nextTurn: NextTurn): Promise<void> {
  let rest = "";
  for await (const chunk of chunks) {
    await nextTurn();
    const lines = (rest + chunk).split("\n");
    rest = lines.pop() ?? "";
    if (rest.length > FLOW_LIMITS.line) throw new Error("a line of the answer is too long");
    for (const text of lines) {
      const line = parseLine(text);
      if ("end" in line) return sink.addEnd(line.end);
      if ("gap" in line) sink.addGap(line.gap);
      else sink.addFlow(line, text.length);
    }
  }
  throw new Error("the answer is incomplete");
}

function parseLine(text: string): v.InferOutput<typeof LINE> {
  try {
    // Flows reach terminals. A reviver is slow, so it runs only on a line that can have control characters.
    const value: unknown = /\\|[^ -~]/.test(text) ? JSON.parse(text, escapeControls) : JSON.parse(text);
    return v.parse(LINE, value, { abortEarly: true });
  } catch (cause) {
    throw new Error("the answer is invalid", { cause });
  }
}

function escapeControls(key: string, value: unknown): unknown {
  if (printable(key) !== key) return undefined;
  return typeof value === "string" ? printable(value) : value;
}
