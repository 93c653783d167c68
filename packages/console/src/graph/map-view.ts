/** The connectivity map as plain data, which the worker posts to the page. */
import type { DeniedFlowView } from "@bulrush/proto/admin";
import type { FlowInput } from "./flow-input.ts";

export interface MapQuery {
  /** The namespace whose workloads to show, or "" to show namespaces only. */
  readonly namespace: string;
  /** Words separated by spaces. Keeps only the nodes whose name contains one of them, and their neighbors. */
  readonly search: string;
  readonly denied: readonly DeniedFlowView[];
}

export interface MapNode {
  /** The kind and the name, such as `workload:web`. */
  readonly id: string;
  /** A group stands for external addresses, for host endpoints, or for the nodes that do not fit on the map. */
  readonly kind: "namespace" | "workload" | "group";
  readonly name: string;
}

/** Traffic between two namespaces, workloads or addresses on one set of ports. */
export interface MapConnection {
  readonly from: string;
  readonly to: string;
  readonly ports: string;
  /** A flow of this connection, in the form that Explain accepts. */
  readonly flow: FlowInput;
  /** Set if only some pods of a namespace are allowed this traffic. */
  readonly isPartial?: true;
  /** The agent's report, if the traffic was denied. */
  readonly report?: DeniedFlowView;
}

/** All connections of one kind from one node to another. */
export interface MapEdge {
  readonly id: string;
  /** `allowed` is computed from policy. `denied` was reported by agents. */
  readonly kind: "allowed" | "denied";
  readonly source: MapNode;
  readonly target: MapNode;
  /** The ports of all connections, such as `TCP 80, 443`. */
  readonly ports: readonly string[];
  /** Whether the connections together allow all traffic. */
  readonly isOpen: boolean;
  /** The first connections. `total` counts all of them. */
  readonly connections: readonly MapConnection[];
  readonly total: number;
}

export interface MapView {
  readonly nodes: readonly MapNode[];
  /** Denied edges come first. */
  readonly edges: readonly MapEdge[];
  /** Notices about the content that the map omits. */
  readonly omissions: readonly string[];
}
