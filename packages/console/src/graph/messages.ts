import type { FlowVerdict } from "@bulrush/verdict";
import type { FlowInput } from "./flow-input.ts";
import type { PermittedTraffic } from "./permitted.ts";
import type { ListedTier } from "./policy-list.ts";

/** A message to the graph worker. It transfers the port on which the worker responds. */
export interface WorkerRequest {
  readonly type: keyof Queries;
  readonly input: unknown;
  readonly headers: Record<string, string>;
  /** For a repeated query, `atMs` of the last answer's snapshot. The result is omitted if that is still loaded. */
  readonly knownAtMs: number | undefined;
}

/** The queries that the worker runs against the loaded snapshot. */
export interface Queries {
  explain(flow: FlowInput): ExplainResult;
  /** Lists what policy allows to and from a namespace, or in the whole cluster for "". */
  permitted(namespace: string): PermittedTraffic;
  policies(): readonly ListedTier[];
  /** Lists the pods of a node, or the first 1,000 of the cluster for "". Sorted by name. */
  pods(node: string): readonly ListedPod[];
  /** Lists the names of a namespace's workloads that have a pod. */
  workloads(namespace: string): readonly string[];
}

export interface ListedPod {
  /** `namespace/pod` and `namespace/workload`. */
  readonly name: string;
  readonly owner: string;
  readonly addresses: readonly string[];
  /** The IDs of the policies that select the pod. */
  readonly policies: readonly string[];
}

export type WorkerResponse =
  | { readonly type: "progress"; readonly text: string }
  | { readonly type: "failed"; readonly message: string }
  | ({ readonly type: "result" } & Answer<unknown>);

export interface Answer<Result> {
  readonly result: Result;
  readonly snapshot: LoadedSnapshot;
  /** Whether the manager has a newer snapshot, which the worker will load shortly. */
  readonly isOutdated: boolean;
}

export interface LoadedSnapshot {
  readonly epoch: string;
  readonly sequence: number;
  readonly status: string;
  /** When the snapshot was requested, in Unix milliseconds. */
  readonly atMs: number;
  /** The next deadline of an unconfirmed change, at which verdicts change without an update. Otherwise Infinity. */
  readonly expiresMs: number;
  /** The number of keys that this console version does not recognize. */
  readonly unknownKeys: number;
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
