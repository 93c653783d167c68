import type { FlowVerdict } from "@bulrush/explain";
import type { ListedTier } from "./policy-list.ts";

/** A flow as the user entered it in the Explain form. */
export interface FlowInput {
  readonly from: string;
  readonly to: string;
  readonly protocol: string;
  /** The destination port, or "" for protocols without ports. */
  readonly port: string;
}

/** A message from the page to the web worker that runs the calculation graph. */
export type WorkerRequest =
  | { readonly type: "load"; readonly headers: Record<string, string> }
  | { readonly type: "explain"; readonly id: number; readonly flow: FlowInput };

/** A message to the page from the web worker that runs the calculation graph. */
export type WorkerResponse =
  | { readonly type: "progress"; readonly text: string }
  | { readonly type: "failed"; readonly message: string }
  | { readonly type: "loaded"; readonly snapshot: LoadedSnapshot }
  | { readonly type: "explained"; readonly id: number; readonly result: ExplainResult };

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
