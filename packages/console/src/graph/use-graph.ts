import { useCallback, useEffect, useRef, useState } from "preact/hooks";
import { authHeaders } from "../data/token.ts";
import type { FlowInput, ExplainResult, WorkerResponse, LoadedSnapshot, WorkerRequest } from "./messages.ts";

/** The interface through which console pages use the web worker that runs the calculation graph. */
export interface GraphView {
  /** The last successfully loaded snapshot. */
  readonly snapshot: LoadedSnapshot | undefined;
  /** A progress message while a snapshot is loading, otherwise undefined. */
  readonly progress: string | undefined;
  readonly error: string | undefined;
  /** Loads Typha's current snapshot. */
  readonly load: () => void;
  /** Evaluates a flow against the currently loaded snapshot. */
  readonly explain: (flow: FlowInput) => Promise<ExplainResult>;
}

type State = Pick<GraphView, "snapshot" | "progress" | "error">;

/**
 * Starts the graph worker and loads a snapshot once `isEnabled` is true. Loading is lazy because snapshots are large.
 */
export function useGraph(isEnabled: boolean): GraphView {
  const [state, setState] = useState<State>({ snapshot: undefined, progress: undefined, error: undefined });
  const worker = useRef<Worker>(undefined);
  const pending = useRef(new Map<number, (result: ExplainResult) => void>());
  const nextId = useRef(0);
  const send = useCallback((message: WorkerRequest) => worker.current?.postMessage(message), []);
  const load = useCallback(() => {
    setState((last) => ({ ...last, progress: "Requesting the snapshot", error: undefined }));
    send({ type: "load", headers: authHeaders() });
  }, []);
  const explain = useCallback(
    (flow: FlowInput) =>
      new Promise<ExplainResult>((resolve) => {
        const id = nextId.current++;
        pending.current.set(id, resolve);
        send({ type: "explain", id, flow });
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
      for (const resolve of pending.current.values()) resolve({ ok: false, problem });
      pending.current.clear();
    };
    load();
  }, [isEnabled]);
  return { ...state, load, explain };
}
