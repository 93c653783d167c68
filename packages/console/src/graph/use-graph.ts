import { useCallback, useEffect, useRef, useState } from "preact/hooks";
import { authHeaders } from "../data/token.ts";
import type { QueryInput, LoadedSnapshot, Queries, QueryResult, WorkerResponse, WorkerRequest } from "./messages.ts";

/** The interface through which console pages use the web worker that runs the calculation graph. */
export interface GraphView {
  /** The last successfully loaded snapshot. */
  readonly snapshot: LoadedSnapshot | undefined;
  /** A progress message while a snapshot is loading, otherwise undefined. */
  readonly progress: string | undefined;
  readonly error: string | undefined;
  /** Loads Typha's current snapshot. */
  readonly load: () => void;
  /** Resolves with undefined if no snapshot is loaded or the worker fails. */
  readonly query: <Name extends keyof Queries>(
    type: Name,
    input: QueryInput<Name>,
  ) => Promise<QueryResult<Name> | undefined>;
}

type State = Pick<GraphView, "snapshot" | "progress" | "error">;

/**
 * Starts the graph worker and loads a snapshot once `isEnabled` is true. Loading is lazy because snapshots are large.
 */
export function useGraph(isEnabled: boolean): GraphView {
  const [state, setState] = useState<State>({ snapshot: undefined, progress: undefined, error: undefined });
  const worker = useRef<Worker>(undefined);
  const pending = useRef(new Map<number, (result: unknown) => void>());
  const nextId = useRef(0);
  const send = useCallback((message: WorkerRequest) => worker.current?.postMessage(message), []);
  const load = useCallback(() => {
    setState((last) => ({ ...last, progress: "Requesting the snapshot", error: undefined }));
    send({ type: "load", headers: authHeaders() });
  }, []);
  const query = useCallback(
    <Name extends keyof Queries>(type: Name, input: QueryInput<Name>) =>
      new Promise<QueryResult<Name> | undefined>((resolve) => {
        const id = nextId.current++;
        pending.current.set(id, resolve as (result: unknown) => void);
        send({ type, id, input } as WorkerRequest);
      }),
    [],
  );
  useEffect(() => {
    if (!isEnabled || worker.current !== undefined) return;
    worker.current = new Worker("graph-worker.js", { type: "module" });
    worker.current.onmessage = ({ data }: MessageEvent<WorkerResponse>) => {
      if (data.type === "progress") setState((last) => ({ ...last, progress: data.text }));
      else if (data.type === "failed") setState((last) => ({ ...last, progress: undefined, error: data.message }));
      else if (data.type === "loaded") setState({ snapshot: data.snapshot, progress: undefined, error: undefined });
      else {
        pending.current.get(data.id)?.(data.result);
        pending.current.delete(data.id);
      }
    };
    worker.current.onerror = ({ message }) => {
      const problem = `The policy evaluation worker failed: ${message}`;
      setState((last) => ({ ...last, progress: undefined, error: problem }));
      for (const resolve of pending.current.values()) resolve(undefined);
      pending.current.clear();
    };
    load();
  }, [isEnabled]);
  return { ...state, load, query };
}

/**
 * Returns the worker's result for the loaded snapshot, and repeats the query when the input or the snapshot changes. At
 * most one query is outstanding, so typing does not queue work.
 *
 * @param topic The previous result is returned until the next one arrives, unless the topic has changed. By default,
 * each input is its own topic.
 */
export function useQuery<Name extends keyof Queries>(
  { snapshot, query }: GraphView,
  type: Name,
  input: QueryInput<Name>,
  topic: string = JSON.stringify(input),
): QueryResult<Name> | undefined {
  const [last, setLast] = useState<{ topic: string; result: QueryResult<Name> | undefined }>();
  const outstanding = useRef(Promise.resolve());
  useEffect(() => {
    if (snapshot === undefined) return;
    let isStale = false;
    outstanding.current = outstanding.current.then(async () => {
      if (!isStale) setLast({ topic, result: await query(type, input) });
    });
    return () => {
      isStale = true;
    };
  }, [snapshot, JSON.stringify(input)]);
  return last?.topic === topic ? last.result : undefined;
}
