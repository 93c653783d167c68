/** The web worker that runs the calculation graph. Before each query, it checks that its snapshot is the latest. */
import { messageOf, must } from "@bulrush/base";
import type { ManagerStatus } from "@bulrush/proto/admin";
import { fetchApi, fetchJson } from "../data/fetch-api.ts";
import { decodeFrames } from "./frame-decoder.ts";
import { LoadedGraph, type LoadedSnapshot } from "./loaded-graph.ts";
import type { WorkerRequest, WorkerResponse } from "./messages.ts";

/** A repeated query reloads only after this multiple of the last load time, because a large cluster always changes. */
const PAUSE_RATIO = 5;
/** Time to download the snapshot, after which the download is aborted. */
const DOWNLOAD_TIMEOUT_MS = 300_000;

interface Loaded {
  readonly graph: LoadedGraph;
  readonly snapshot: LoadedSnapshot;
  readonly pausedUntilMs: number;
}

let loaded: Loaded | undefined;
let queue = Promise.resolve();

async function load(headers: Record<string, string>, onProgress: (text: string) => void): Promise<Loaded> {
  const startMs = Date.now();
  const signal = AbortSignal.timeout(DOWNLOAD_TIMEOUT_MS);
  const response = await fetchApi("/api/v1/snapshot/felix", { headers, signal });
  const totalKeys = Number(response.headers.get("x-bulrush-keys"));
  const graph = new LoadedGraph();
  for await (const message of decodeFrames(must(response.body ?? undefined, "the snapshot"))) {
    graph.addMessage(message);
    onProgress(`Loading the cluster's state: ${graph.keys} of ${totalKeys} objects`);
  }
  const snapshot = graph.finish(response.headers.get("x-bulrush-epoch") ?? "", startMs);
  return { graph, snapshot, pausedUntilMs: Date.now() + PAUSE_RATIO * (Date.now() - startMs) };
}

async function isCurrent(snapshot: LoadedSnapshot, headers: Record<string, string>): Promise<boolean> {
  const head = await fetchJson<ManagerStatus>("/api/v1/manager", { headers });
  return head.epoch === snapshot.epoch && head.sequence === snapshot.sequence && Date.now() < snapshot.expiresMs;
}

async function answer(request: WorkerRequest, send: (response: WorkerResponse) => void): Promise<void> {
  const { type, input, headers, knownAtMs } = request;
  const hasChanged = loaded !== undefined && !(await isCurrent(loaded.snapshot, headers));
  const isOutdated = hasChanged && knownAtMs !== undefined && Date.now() < (loaded?.pausedUntilMs ?? 0);
  if (loaded === undefined || (hasChanged && !isOutdated))
    loaded = await load(headers, (text) => send({ type: "progress", text }));
  const { graph, snapshot } = loaded;
  const result = snapshot.atMs === knownAtMs ? undefined : graph[type](input as never);
  send({ type: "result", snapshot, isOutdated, result });
}

addEventListener("message", ({ data, ports: [port] }: MessageEvent<WorkerRequest>) => {
  const send = (response: WorkerResponse): void => port?.postMessage(response);
  queue = queue
    .then(() => answer(data, send))
    .catch((error: unknown) => send({ type: "failed", message: messageOf(error) }));
});
