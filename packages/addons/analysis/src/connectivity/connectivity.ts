import type { PodResource } from "@bulrush/model";
import type { TrafficSet } from "../classes/traffic-set.ts";
import type { Flow } from "@bulrush/verdict";

/** Selects and groups the connections that `computeConnectivity` reports. All fields can be sent to a web worker. */
export interface ConnectivityOptions {
  /** Reports only connections with at least one end in these namespaces. Defaults to all namespaces. */
  readonly namespaces?: readonly string[];
  /**
   * The granularity of peers. "other-namespaces" shows the workloads of `namespaces`, and every other namespace as one
   * peer. Defaults to "workload".
   */
  readonly groupBy?: "workload" | "namespace" | "other-namespaces";
  /**
   * Reports only connections from the peers that this text names: a namespace, `namespace/workload`, `namespace/pod`,
   * `hostendpoint:NODE/NAME`, an address or a CIDR. A pod's name or address selects the pods of its peer
   * that policy treats alike.
   */
  readonly from?: string;
  /** Like `from`, for destinations. Also accepts a domain name. */
  readonly to?: string;
  /**
   * Running pods that use the host network, which Typha does not serve. Policy treats them as their node's address. A
   * pod without an address is assumed to have an IPv4 address that no rule lists.
   */
  readonly hostNetworkPods?: readonly PodResource[];
  /**
   * Bounds the time. A step is the evaluation of one packet against one endpoint's policy, or a visit to one pair of
   * classes or peers. Defaults to 5,000,000. Classifying the endpoints takes linear time and is not counted.
   */
  readonly maxSteps?: number;
  /** Bounds the size of the result. Defaults to 100,000. */
  readonly maxConnections?: number;
}

/** A source or destination of connections. */
export interface Peer {
  /**
   * A unique name for display: `shop/web`, `shop`, `hostendpoint:node-1/eth0`, `10.0.0.0/8 except
   * 10.1.0.0/16` or `*.example.com`. If policy treats the pods of a workload differently, each group is a peer that is
   * named after its first pod, as in `shop/db[db-0]`. A "possible" peer describes pods that the input does not have.
   */
  readonly id: string;
  readonly kind: "workload" | "namespace" | "host" | "network" | "domain" | "possible";
  /** The namespace of a workload or namespace peer. It is "" for workloads outside Kubernetes. */
  readonly namespace?: string;
  /** The name of a workload without its namespace. See `Explainer.ownerOf`. */
  readonly workload?: string;
  /** The number of pods of a workload or namespace peer. */
  readonly pods?: number;
  /**
   * Set for a workload that uses the host network. Pod policy does not apply to it, and pod selectors do not match it.
   */
  readonly isHostNetwork?: true;
  /** The addresses of a network peer: those in `cidr` that are not in `except` and belong to no endpoint. */
  readonly cidr?: string;
  readonly except?: readonly string[];
}

/** The traffic that policy allows one peer to initiate to another. Replies are always allowed. */
export interface PermittedConnection {
  /** The ID of the source peer. It equals `to` for traffic between different pods of one peer. */
  readonly from: string;
  readonly to: string;
  /** The allowed traffic, never empty. Format it with `trafficText`. */
  readonly traffic: TrafficSet;
  /** A pair of peers has one connection for each IP version if the versions differ in what is allowed. */
  readonly ipVersions: readonly (4 | 6)[];
  /**
   * Set if `traffic` is the union over the pods of a namespace peer, and not all pairs of pods are allowed all of it.
   */
  readonly isPartial?: true;
  /** One allowed flow of this connection, to pass to `Explainer.explain`. */
  readonly example: Flow;
}

/** The allowed connections. Unless `incomplete` has an entry, policy denies all selected traffic that is not listed. */
export interface Connectivity {
  /** The workloads in the selected namespaces, even if isolated, and all other ends of `connections`. Sorted by ID. */
  readonly peers: readonly Peer[];
  /** Sorted by source and destination. At least one end of each is a workload or namespace. */
  readonly connections: readonly PermittedConnection[];
  /** One message for each limit that was reached. The listed traffic is still allowed, but more may be. */
  readonly incomplete: readonly string[];
}

/** Connectivity that may include possible peers, whose connections have no example. */
export interface Listing extends Omit<Connectivity, "connections"> {
  readonly connections: readonly Omit<PermittedConnection, "example">[];
}
