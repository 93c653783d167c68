import { FLOW_LIMITS } from "../sync/flow-messages.ts";
import { localEnd } from "./flows.ts";
import type { FlowGap, FlowRecord } from "./schemas.ts";

/**
 * Encodes a record as ASCII JSON lines, so that neither side handles all of it at once: each flow, `{gap}` for each
 * gap, and last `{end: {fromMs, toMs, nodes}}`. Flows beyond `maxBytes` become gaps. A namespace may use only as many
 * bytes as it leaves for the others.
 */
export function* recordLines({ flows, gaps, ...end }: FlowRecord, maxBytes = Infinity): Generator<string, undefined> {
  const used = new Map<string | undefined, number>();
  const truncated = new Set<string | undefined>();
  let free = maxBytes;
  for (const flow of flows) {
    const { namespace } = localEnd(flow);
    const line = toLine(flow);
    const bytes = (used.get(namespace) ?? 0) + line.length;
    if (line.length > FLOW_LIMITS.line || bytes > free) truncated.add(namespace);
    else {
      used.set(namespace, bytes);
      free -= line.length;
      yield line;
    }
  }
  for (const gap of gaps) yield toLine({ gap });
  for (const namespace of truncated) {
    const message = "The flows exceed the size limit of an answer; narrow the query";
    const gap: FlowGap = { kind: "truncated", node: "", fromMs: end.fromMs, toMs: end.toMs, message };
    yield toLine({ gap: { ...gap, namespace } });
  }
  yield toLine({ end });
}

function toLine(value: object): string {
  const escape = (char: string): string => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return `${JSON.stringify(value).replace(/[^ -~]/g, escape)}\n`;
}
