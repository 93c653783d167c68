import { memoizeByIdentity, must } from "@bulrush/base";
import { containsCidr, parseCidr } from "@bulrush/ip";
import type { Route, RuleChange } from "@bulrush/netlink";
import type { DataplaneWorkloadEndpoint } from "@bulrush/proto";
import type { ApplyContext, Host } from "../../core/reconciler.ts";
import { addressesOf, type LocalWorkload } from "../../core/workload-endpoints.ts";
import type { RouteChange } from "../../kernel/interface-monitor.ts";
import { MAIN_TABLE } from "../../kernel/routing-tables.ts";
import { singleAddress } from "../../kernel/single-address.ts";
import { DeviceRoutes } from "./device-routes.ts";
import { RevocationScope } from "./revocation-scope.ts";

const parsedAddressesOf = memoizeByIdentity((endpoint: DataplaneWorkloadEndpoint) =>
  addressesOf(endpoint).map((address) => ({ address, cidr: must(parseCidr(address), address) })),
);

/**
 * While a local pod's route is missing, or another one takes precedence, packets to the pod leave conntrack entries that
 * its policy never saw. The pod could answer through them, so its flows are checked when the route may be back.
 */
export class DivertedAddresses {
  readonly #host: Pick<Host, "endpoints" | "interfaces">;
  readonly #isLocal: (address: string) => boolean;
  /**
   * The addresses that have lost their route, or gained another one. An address stays for as long as it is local, because
   * several routes can divert it at once.
   */
  readonly #diverted = new Set<string>();
  readonly #routes = new DeviceRoutes();
  #needsListing = true;
  #scope = new RevocationScope();

  /** @param isLocal Returns true if a local workload has the canonical address. */
  constructor(host: Pick<Host, "endpoints" | "interfaces">, isLocal: (address: string) => boolean) {
    this.#host = host;
    this.#isLocal = isLocal;
  }

  /** Lists the routes whose notifications were not seen, once the host has a pod. Call it before flows are checked. */
  listRoutes(context: ApplyContext): void {
    if (!this.#needsListing) return;
    const [firstPod] = this.#host.endpoints.all();
    if (firstPod === undefined) return;
    try {
      for (const part of context.kernel.routes.routesInParts(4, "all"))
        for (const route of part) this.#routes.add(route);
      this.#needsListing = false;
    } catch (error) {
      context.fail("list the routes of all tables", error);
    }
  }

  /** Returns true if the change may have ended a diversion. */
  onRouteEvent(event: RouteChange): boolean {
    const { kind, route } = event;
    if (kind === "route") this.#routes.add(route);
    else this.#routes.remove(route);
    const address = singleAddress(route.destination);
    const isInMainTable = (route.table ?? MAIN_TABLE) === MAIN_TABLE;
    if (address !== undefined && isInMainTable) return this.#onHostRoute(address, event);
    // An addition counts too, because it can replace or override the route that diverts.
    return this.#include(route.destination, this.#podsExposedTo(route));
  }

  /** Returns true if the change may have ended a diversion. */
  onRuleEvent({ destination, source, table }: RuleChange): boolean {
    // Plugins such as the Amazon VPC CNI add and remove two such rules with each pod.
    const hasOneSource = singleAddress(source) !== undefined;
    const isMainLookup = table === MAIN_TABLE && singleAddress(destination) !== undefined;
    return !hasOneSource && !isMainLookup && this.#include(destination, this.#host.endpoints.all());
  }

  /** Any change of an interface may have removed its routes. A short outage does not show in its debounced state. */
  onInterfaceEvent(name: string): void {
    const { interfaces } = this.#host;
    const link = interfaces.get(name);
    if (link !== undefined) return this.#includeDivertedBy(link.index);
    for (const device of this.#routes.devices()) {
      if (!this.#isGone(device)) continue;
      this.#includeDivertedBy(device);
      this.#routes.forget(device);
    }
  }

  /** Any route may have left and returned while notifications were lost. */
  onEventsLost(): void {
    this.#needsListing = true;
    this.#scope.includeEverything();
  }

  /** Returns the flows of the addresses whose route may have returned since the last call. */
  take(): RevocationScope {
    for (const address of this.#diverted) if (!this.#isLocal(address)) this.#diverted.delete(address);
    const scope = this.#scope;
    this.#scope = new RevocationScope();
    return scope;
  }

  #onHostRoute(address: string, { isReplacement, kind, route }: RouteChange): boolean {
    if (!this.#isLocal(address)) return false;
    const pod = this.#podBehind(route.device, address);
    const leadsToPod = pod !== undefined;
    const diverts = kind === "route-removed" ? leadsToPod : !leadsToPod;
    if (diverts) {
      this.#diverted.add(address);
      return false;
    }
    // Here, the pod's route was added or another was removed. `#diverted` lacks the address if the diversion is older
    // than the agent or the pod, so the event itself must show that there may have been one.
    const isForeignRemoval = kind === "route-removed" && !this.#isGone(route.device);
    // Another plugin writes a pod's route before the agent finds the pod, so a later one is a repair.
    const isRepair = pod?.attachment !== undefined;
    const mayEndUnseenDiversion = isForeignRemoval || isReplacement === true || isRepair;
    if (!mayEndUnseenDiversion && !this.#diverted.has(address)) return false;
    this.#scope.nets.add(address);
    return true;
  }

  #includeDivertedBy(device: number): void {
    const name = this.#host.interfaces.byIndex(device)?.name;
    for (const route of this.#routes.of(device)) {
      // This skips the scan of all pods for the route of a pod that is starting or gone.
      const address = singleAddress(route.destination);
      if (address !== undefined && !this.#isLocal(address)) continue;
      const otherPods = [...this.#podsExposedTo(route)].filter((pod) => !isBehind(pod, name));
      this.#include(route.destination, otherPods);
    }
  }

  /**
   * Returns the pods whose own route `route` could override. Within the main table, the longest prefix wins: only a pod on
   * a bridge has no route of its own, and the default route overrides nothing.
   */
  #podsExposedTo({ destination, table = MAIN_TABLE }: Route): Iterable<LocalWorkload> {
    const { endpoints } = this.#host;
    if (table !== MAIN_TABLE || singleAddress(destination) !== undefined) return endpoints.all();
    return destination.endsWith("/0") ? [] : endpoints.bridged();
  }

  /** Adds the addresses within `destination` of those `pods` that have an interface. Returns true if there are any. */
  #include(destination: string, pods: Iterable<LocalWorkload>): boolean {
    const range = parseCidr(destination);
    // The kernel also accepts IPv4-mapped prefixes, such as ::ffff:0:0/96, which route no pod's packets.
    if (range === undefined) return false;
    let hasAny = false;
    for (const { endpoint } of pods)
      for (const { address, cidr } of parsedAddressesOf(endpoint)) {
        if (!containsCidr(range, cidr) || this.#host.interfaces.get(endpoint.name) === undefined) continue;
        this.#scope.nets.add(address);
        hasAny = true;
      }
    return hasAny;
  }

  /** The kernel can announce the removal of a deleted pod's route after that of its interface. */
  #isGone(device: number | undefined): boolean {
    return device !== undefined && this.#host.interfaces.byIndex(device) === undefined;
  }

  /** Returns the pod that has both the interface and the address. */
  #podBehind(device: number | undefined, address: string): LocalWorkload | undefined {
    const name = this.#host.interfaces.byIndex(device ?? 0)?.name ?? "";
    const owner = this.#host.endpoints.ownerOf(name);
    return owner !== undefined && addressesOf(owner.endpoint).includes(address) ? owner : undefined;
  }
}

/** Returns true if the interface is the pod's veth or bridge. */
function isBehind({ attachment, endpoint }: LocalWorkload, interfaceName: string | undefined): boolean {
  return endpoint.name === interfaceName || (attachment?.kind === "bridged" && attachment.bridge === interfaceName);
}
