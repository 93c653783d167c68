import type { LoadedGraph, LoadedSnapshot } from "./loaded-graph.ts";

/** A message to the graph worker. It transfers the port on which the worker responds. */
export interface WorkerRequest {
  readonly type: keyof Queries;
  readonly input: unknown;
  readonly headers: Record<string, string>;
  /** For a repeated query, `atMs` of the last answer's snapshot. The result is omitted if that is still loaded. */
  readonly knownAtMs: number | undefined;
}

/** The queries that the worker runs against the loaded snapshot. */
export type Queries = Pick<LoadedGraph, "explain" | "permitted" | "policies" | "pods" | "workloads">;

export type WorkerResponse =
  | { readonly type: "progress"; readonly text: string }
  | { readonly type: "failed"; readonly message: string }
  | ({ readonly type: "result" } & GraphAnswer<unknown>);

export interface GraphAnswer<Result> {
  readonly result: Result;
  readonly snapshot: LoadedSnapshot;
  /** Whether the manager has a newer snapshot, which the worker will load shortly. */
  readonly isOutdated: boolean;
}
