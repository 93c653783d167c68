import { useState } from "preact/hooks";
import { authHeaders } from "../data/token.ts";
import { type Polled, useRepeated } from "../data/use-polled.ts";
import type { GraphAnswer, Queries, WorkerRequest, WorkerResponse } from "./messages.ts";

export interface GraphQuery<Result> extends Polled<GraphAnswer<Result>> {
  /** Set while a snapshot is loading. */
  readonly progress: string | undefined;
}

/** Started by the first query, because snapshots are large. */
let worker: Worker | undefined;

/**
 * Runs a query in the graph worker, and again whenever the cluster changes. The first result is never older than the
 * query. Runs nothing if `input` is undefined. `pauseMs` is as in `useRepeated`.
 */
export function useGraph<Name extends keyof Queries, Result = ReturnType<Queries[Name]>>(
  type: Name,
  input: (Parameters<Queries[Name]> extends [infer Input] ? Input : null) | undefined,
  pauseMs: readonly [min: number, max: number] = [2000, 2000],
): GraphQuery<Result> {
  const [progress, setProgress] = useState<string>();
  const key = input === undefined ? undefined : JSON.stringify([type, input]);
  const polled = useRepeated<GraphAnswer<Result>>(key, pauseMs, async (_, last) => {
    const request = { type, input, headers: authHeaders(), knownAtMs: last?.snapshot.atMs };
    const answer = await ask(request, setProgress).finally(() => setProgress(undefined));
    return { ...answer, result: (answer.result ?? last?.result) as Result };
  });
  return { ...polled, progress };
}

function ask(request: WorkerRequest, onProgress: (text: string) => void): Promise<GraphAnswer<unknown>> {
  const target = (worker ??= new Worker("graph-worker.js", { type: "module" }));
  const { promise, resolve, reject } = Promise.withResolvers<GraphAnswer<unknown>>();
  const onError = (): void => {
    target.terminate();
    worker = undefined;
    reject(new Error("The policy evaluation worker failed"));
  };
  const { port1, port2 } = new MessageChannel();
  port1.onmessage = ({ data }: MessageEvent<WorkerResponse>) => {
    if (data.type === "progress") onProgress(data.text);
    else if (data.type === "failed") reject(new Error(data.message));
    else resolve(data);
  };
  target.addEventListener("error", onError);
  target.postMessage(request, [port2]);
  return promise.finally(() => {
    target.removeEventListener("error", onError);
    port1.close();
  });
}
