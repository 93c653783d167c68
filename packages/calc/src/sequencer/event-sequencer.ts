import type { CalcMessage, RemoveOf, UpdateOf } from "../graph/message.ts";
import { Forwarder } from "./forwarder.ts";
import { PendingIpSets } from "./pending-ip-sets.ts";
import { PendingTable } from "./pending-table.ts";

type TableOf<Kind extends string> = PendingTable<UpdateOf<Kind>, RemoveOf<Kind>>;

/** Types of messages that have no ID, so that a flush sends only the newest of each. */
type Singleton =
  | "DatastoreNotReady"
  | "ConfigUpdate"
  | "Encapsulation"
  | "GlobalBGPConfigUpdate"
  | "SandboxesUpdate"
  | "UnknownPodsUpdate"
  | "AddressesReleased"
  | "AddressNotices";

/**
 * Buffers the graph's output and sends it on flush in dependency order, so that no message references a missing object:
 *
 * ```
 *   1  DatastoreNotReady         9  profile removes          17 wireguard removes, updates
 *   2  config, unknown pods      10 policy removes           18 host metadata removes, updates
 *   3  new IP sets               11 IP set removes           19 pool removes, updates
 *   4  IP set deltas             12 accounts, namespaces     20 Encapsulation
 *   5  policies                  13 route removes            21 global BGP configuration
 *   6  profiles                  14 VTEP removes             22 service removes, updates
 *   7  endpoint updates          15 VTEP updates             23 released addresses, address notices
 *   8  endpoint removes          16 route updates
 * ```
 *
 * Dependencies are added first and removed last; for example, a VTEP is added before its routes. From step 12 on,
 * removals precede updates so that old and new objects cannot conflict. Configuration is first as it may cause a
 * restart. Domain targets and resolvers change between steps 4 and 5, and are withdrawn between steps 11 and 12.
 * Sandboxes come between steps 6 and 7, because they say which of an endpoint's addresses are on which veth.
 */
export class EventSequencer {
  readonly ipSets: PendingIpSets = new PendingIpSets();
  readonly policies: TableOf<"ActivePolicy"> = new PendingTable();
  readonly profiles: TableOf<"ActiveProfile"> = new PendingTable();
  readonly workloads: TableOf<"WorkloadEndpoint"> = new PendingTable();
  readonly hosts: TableOf<"HostEndpoint"> = new PendingTable();
  readonly serviceAccounts: TableOf<"ServiceAccount"> = new PendingTable();
  readonly namespaces: TableOf<"Namespace"> = new PendingTable();
  readonly routes: Forwarder<"Route"> = new Forwarder();
  readonly vteps: Forwarder<"VXLANTunnelEndpoint"> = new Forwarder();
  readonly wireguard: Forwarder<"WireguardEndpoint"> = new Forwarder();
  readonly wireguardV6: Forwarder<"WireguardEndpointV6"> = new Forwarder();
  readonly hostMetadata: Forwarder<"HostMetadata"> = new Forwarder();
  readonly pools: Forwarder<"IPAMPool"> = new Forwarder();
  readonly services: Forwarder<"Service"> = new Forwarder();
  /** Messages that rules depend on, and messages that must wait until those rules are gone. */
  readonly beforeRules: CalcMessage[] = [];
  readonly afterRules: CalcMessage[] = [];
  readonly #singletons = new Map<Singleton, CalcMessage>();
  readonly #sink: (message: CalcMessage) => void;

  constructor(sink: (message: CalcMessage) => void) {
    this.#sink = sink;
  }

  /** Queues a message in place of any pending one of its type. Ignores undefined. */
  set(message: Extract<CalcMessage, { readonly msg: Singleton }> | undefined): void {
    if (message !== undefined) this.#singletons.set(message.msg, message);
  }

  flush(): void {
    const sink = this.#sink;
    this.#flushSingleton("DatastoreNotReady");
    this.#flushSingleton("ConfigUpdate");
    this.#flushSingleton("UnknownPodsUpdate");
    this.ipSets.flushAdded(sink);
    this.ipSets.flushDeltas(sink);
    for (const message of this.beforeRules.splice(0)) sink(message);
    this.policies.flushUpdates(sink);
    this.profiles.flushUpdates(sink);
    this.#flushSingleton("SandboxesUpdate");
    this.workloads.flushUpdates(sink);
    this.hosts.flushUpdates(sink);
    this.workloads.flushRemoves(sink);
    this.hosts.flushRemoves(sink);
    this.profiles.flushRemoves(sink);
    this.policies.flushRemoves(sink);
    this.ipSets.flushRemoved(sink);
    for (const message of this.afterRules.splice(0)) sink(message);
    this.serviceAccounts.flush(sink);
    this.namespaces.flush(sink);
    this.routes.flushRemoves(sink);
    this.vteps.flush(sink);
    this.routes.flushUpdates(sink);
    this.wireguard.flush(sink);
    this.wireguardV6.flush(sink);
    this.hostMetadata.flush(sink);
    this.pools.flush(sink);
    this.#flushSingleton("Encapsulation");
    this.#flushSingleton("GlobalBGPConfigUpdate");
    this.services.flush(sink);
    this.#flushSingleton("AddressesReleased");
    this.#flushSingleton("AddressNotices");
  }

  #flushSingleton(type: Singleton): void {
    const message = this.#singletons.get(type);
    if (message !== undefined) this.#sink(message);
    this.#singletons.delete(type);
  }
}
