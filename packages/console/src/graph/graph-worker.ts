import { LoadedGraph } from "./loaded-graph.ts";
import type { WorkerResponse, WorkerRequest } from "./messages.ts";
import { FrameDecoder } from "./frame-decoder.ts";

/**
 * The last successfully loaded calculation graph; a failed load leaves it unchanged. It is built in this web worker to
 * keep the page responsive.
 */
let graph: LoadedGraph | undefined;

function send(message: WorkerResponse): void {
  postMessage(message);
}

async function load(headers: Record<string, string>): Promise<void> {
  const response = await fetch("/api/v1/snapshot/felix", { headers });
  if (!response.ok || response.body === null) {
    const body = (await response.json().catch(() => ({}))) as { error?: string };
    throw new Error(body.error ?? `Failed to load the snapshot: HTTP ${response.status}`);
  }
  const totalKeys = Number(response.headers.get("x-bulrush-keys"));
  const next = new LoadedGraph();
  const decoder = new FrameDecoder();
  const reader = response.body.getReader();
  for (;;) {
    const { done, value } = await reader.read();
    if (done) break;
    for (const message of decoder.push(value)) next.addMessage(message);
    send({ type: "progress", text: `Loading the snapshot: ${next.keys} of ${totalKeys} keys` });
  }
  decoder.end();
  send({ type: "progress", text: `Computing policies from ${totalKeys} keys` });
  const snapshot = next.finish(response.headers.get("x-bulrush-epoch") ?? "", Date.now());
  graph = next;
  send({ type: "loaded", snapshot });
}

addEventListener("message", ({ data }: MessageEvent<WorkerRequest>) => {
  if (data.type === "load") {
    load(data.headers).catch((error: unknown) => send({ type: "failed", message: (error as Error).message }));
    return;
  }
  const result = data.type === "map" ? graph?.map(data.input) : graph?.explain(data.input);
  send({ type: "result", id: data.id, result });
});
