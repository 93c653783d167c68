/** An address that the agent needs in order to receive updates: a server, a DNS resolver or a gateway toward one. */
export interface ControlAddress {
  /** Canonical address, without a prefix length. */
  readonly address: string;
  /** A description of the address's owner for notices, such as "a gateway to the control plane". */
  readonly role: string;
  /**
   * The routes from the datastore that may cover the address. Each value includes the ones before it.
   *
   * - `nothing`
   * - `primary`: WireGuard host encryption to the node whose primary address it is.
   * - `node`: WireGuard host encryption to a node that lists the address.
   * - `workload`: the route of a block or workload, because the server is a pod.
   */
  readonly accepts: (typeof ACCEPTED_ROUTES)[number];
  /** The node that runs the server, if discovery named it. Routes to that node's workloads may cover the address. */
  readonly node?: string | undefined;
  /** False once a connection has shown that the address is not translated. Until then, it may be a Service's. */
  readonly mayBeService: boolean;
}

export const ACCEPTED_ROUTES = ["nothing", "primary", "node", "workload"] as const;
