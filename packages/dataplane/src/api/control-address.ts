/** An address that the agent needs in order to receive updates: a server, a DNS resolver or a gateway toward one. */
export interface ControlAddress {
  /** Canonical address, without a prefix length. */
  readonly address: string;
  /** The port to which clients connect for updates. A DNS resolver, a gateway and a Service's backend have none. */
  readonly port?: number | undefined;
  /** A description of the address's owner for notices, such as "a gateway". */
  readonly role: string;
  /** Whether the route of a block or workload may cover the address, because the server may be a pod. */
  readonly acceptsPodRoutes: boolean;
  /** The node that runs the server, if discovery named it. Routes to that node's workloads may cover the address. */
  readonly node?: string | undefined;
  /** False once a connection has shown that the address is not translated. Until then, it may be a Service's. */
  readonly mayBeService: boolean;
}
