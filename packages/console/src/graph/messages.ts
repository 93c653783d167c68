import type { FlowVerdict } from "@bulrush/verdict";
import type { FlowInput } from "./flow-input.ts";
import type { MapQuery, MapView } from "./map-view.ts";
import type { ListedTier } from "./policy-list.ts";

/** The queries that the worker runs against the loaded snapshot. */
export interface Queries {
  explain(flow: FlowInput): ExplainResult;
  map(query: MapQuery): MapView;
}
export type QueryInput<Name extends keyof Queries> = Parameters<Queries[Name]>[0];
export type QueryResult<Name extends keyof Queries> = ReturnType<Queries[Name]>;

/** A message from the page to the web worker that runs the calculation graph. */
export type WorkerRequest =
  | { readonly type: "load"; readonly headers: Record<string, string> }
  | {
      [Name in keyof Queries]: { readonly type: Name; readonly id: number; readonly input: QueryInput<Name> };
    }[keyof Queries];

/** A message to the page from the web worker that runs the calculation graph. */
export type WorkerResponse =
  | { readonly type: "progress"; readonly text: string }
  | { readonly type: "failed"; readonly message: string }
  | { readonly type: "loaded"; readonly snapshot: LoadedSnapshot }
  | { readonly type: "result"; readonly id: number; readonly result: QueryResult<keyof Queries> | undefined };

/** A loaded snapshot's metadata, and the policies and endpoints that the pages display. */
export interface LoadedSnapshot {
  readonly epoch: string;
  readonly sequence: number;
  readonly status: string;
  readonly keys: number;
  readonly atMs: number;
  /** The number of keys that this console version does not recognize. */
  readonly unknownKeys: number;
  readonly tiers: readonly ListedTier[];
  /** Sorted workload names, suggested as flow sources and destinations. */
  readonly workloads: readonly string[];
}

/** A flow and its policy verdict. */
export interface FlowExplanation {
  readonly flow: FlowInput;
  readonly verdict: FlowVerdict;
}

/** The result of explaining a flow. A Service destination yields one explanation per backend. */
export type ExplainResult =
  | { readonly ok: true; readonly explanations: readonly FlowExplanation[] }
  | { readonly ok: false; readonly problem: string };
