import type { UserInfo } from "@bulrush/server";
import type { FlowQuery, FlowRecord } from "@bulrush/proto/flows";

export interface FlowQueryOptions {
  /** Callers share the capacity for queries fairly. */
  readonly caller: string;
  /** Nodes that have not answered by then are gaps. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}

/** The flow record of the whole fleet, and who may read it. */
export interface FlowAccess {
  /** Returns the flows of all namespaces, with nothing hidden. Rejects if it is aborted or Typha is too busy. */
  query(query: FlowQuery, options: FlowQueryOptions): Promise<FlowRecord>;
  /**
   * Returns whether a user may read the flows of a namespace or, for undefined, all flows including those of nodes.
   * Rejects if the API server does not answer.
   */
  canRead(user: UserInfo, namespace: string | undefined): Promise<boolean>;
}
