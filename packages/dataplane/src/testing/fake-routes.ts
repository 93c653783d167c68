import { isDeepStrictEqual } from "node:util";
import { containsCidr, parseCidr } from "@bulrush/ip";
import {
  type Filter,
  type InterfaceAddress,
  type Link,
  type Neighbor,
  NetlinkError,
  type OperationFailure,
  type Qdisc,
  type Route,
  type RouteEvent,
  type RouteMonitor,
  type RouteMonitorOptions,
  type RouteOperation,
  type RouteQuery,
  type RoutingRule,
  type VxlanLink,
} from "@bulrush/netlink";
import type { PlainLink, RouteScope, VxlanInfo } from "@bulrush/netlink/testing";
import type { RouteAccess } from "../kernel/kernel.ts";
import { FakeQueues } from "./fake-queues.ts";

/** ID of the main routing table (RT_TABLE_MAIN in linux/rtnetlink.h). */
const MAIN_TABLE = 254;

type MonitorCallbacks = Pick<RouteMonitorOptions, "onEvents" | "onResync" | "onError">;

/** In-memory links, addresses, routes and neighbors. Models the kernel behavior that the tests depend on. */
export class FakeRoutes implements RouteAccess {
  /** All attempted writes in order, formatted like "replace-route 10.0.0.1/32". */
  readonly writes: string[] = [];
  /** Number of route dumps. */
  routeListings = 0;
  /** Makes route dumps fail: `true` for all dumps, 4 or 6 for one IP family. */
  failListings: boolean | 4 | 6 = false;
  /** If true, writes take effect but then throw ENOBUFS, as if their acknowledgments were lost. */
  dropAcks = false;
  /** Writes of this destination or address fail with EPERM. */
  failWritesOf: string | undefined;
  /** Indexes of the interfaces with `disable_ipv6` set. IPv6 address and route writes on them fail with EACCES. */
  readonly withoutIpv6: Set<number> = new Set();
  /** Link types that the fake kernel does not support. */
  readonly missingKinds: Set<string> = new Set();
  /** Next interface index. As in the kernel, the indexes of deleted interfaces are not reused. */
  #nextIndex = 1000;
  readonly #links = new Map<number, Link>();
  readonly #addresses: InterfaceAddress[] = [];
  readonly #routes = new Map<string, Route>();
  readonly #neighbors = new Map<string, Neighbor>();
  readonly #rules: RoutingRule[] = [];
  readonly #monitors = new Set<MonitorCallbacks>();
  readonly queues: FakeQueues = new FakeQueues((index) => this.#links.has(index));

  links(): Link[] {
    return [...this.#links.values()];
  }

  /** The fake kernel has a single network namespace, so pods attached to a bridge are tested on the real kernel. */
  vethPeer(): undefined {
    return undefined;
  }

  addresses(): InterfaceAddress[] {
    return [...this.#addresses];
  }

  link(indexOrName: number | string): Link | undefined {
    return this.#links.values().find(({ index, name }) => index === indexOrName || name === indexOrName);
  }

  routes(filter: Parameters<RouteAccess["routes"]>[0] = {}): Route[] {
    this.routeListings++;
    if (this.failListings === true || (this.failListings !== false && this.failListings === filter.family))
      throw failure("Dump routes", "EINTR");
    return [...this.#routes.values()].filter(
      ({ destination, device, protocol, table = MAIN_TABLE }) =>
        (filter.protocol === undefined || protocol === filter.protocol) &&
        (filter.table === "all" || (filter.table ?? MAIN_TABLE) === table) &&
        (filter.family === undefined || destination.includes(":") === (filter.family === 6)) &&
        (filter.device === undefined || device === filter.device),
    );
  }

  routesInParts(family: 4 | 6, table: number | "all" = MAIN_TABLE): Route[][] {
    return [this.routes({ family, table })];
  }

  neighborsInParts(filter: Parameters<RouteAccess["neighbors"]>[0]): Neighbor[][] {
    return [this.neighbors(filter)];
  }

  /** Returns the longest matching route of the local and main tables. Routing rules are tested on the real kernel. */
  lookupRoute({ destination, outputDevice }: RouteQuery): Route | undefined {
    const host = parseCidr(destination);
    const lengthOf = (route: Route): number => parseCidr(route.destination)?.prefixLength ?? 0;
    const [best] = [...this.#routes.values()]
      .filter(({ device, table = MAIN_TABLE }) => table >= MAIN_TABLE && (outputDevice ?? device) === device)
      .filter((route) => {
        const cidr = parseCidr(route.destination);
        return cidr !== undefined && host !== undefined && containsCidr(cidr, host);
      })
      .sort((a, b) => lengthOf(b) - lengthOf(a) || (a.metric ?? 0) - (b.metric ?? 0));
    return best?.device === undefined ? undefined : best;
  }

  neighbors(filter: { readonly device?: number; readonly forwarding?: boolean } = {}): Neighbor[] {
    return [...this.#neighbors.values()].filter(
      ({ device, forwarding }) =>
        (filter.device === undefined || filter.device === device) &&
        (filter.forwarding === true) === (forwarding === true),
    );
  }

  rules(family: 4 | 6): RoutingRule[] {
    return this.#rules.filter((rule) => rule.family === family);
  }

  qdiscs(): Qdisc[] {
    return this.queues.qdiscs();
  }

  ingressFilters(device: number): Filter[] {
    return this.queues.filters(device);
  }

  apply(operations: readonly RouteOperation[]): OperationFailure[] {
    const failures: OperationFailure[] = [];
    for (const [index, operation] of operations.entries()) {
      this.writes.push(describe(operation));
      const errno = this.#applyOperation(operation);
      if (errno !== undefined) failures.push({ index, operation, error: failure(operation.kind, errno) });
    }
    if (this.dropAcks) throw failure("Write routes", "ENOBUFS");
    return failures;
  }

  close(): void {
    this.#monitors.clear();
  }

  openMonitor(callbacks: MonitorCallbacks): RouteMonitor {
    this.#monitors.add(callbacks);
    return {
      close: () => {
        this.#monitors.delete(callbacks);
        return Promise.resolve();
      },
    };
  }

  /** Returns a table's routes, sorted and formatted like "10.0.0.1/32 dev cali1 proto 3 metric 1024". */
  listing(tableId: number = MAIN_TABLE): string[] {
    return [...this.#routes.values()]
      .filter(({ table = MAIN_TABLE }) => table === tableId)
      .map(({ destination, device, metric, mtu, onlink, protocol, source, type, via }) => {
        const name = device === undefined ? "-" : (this.#links.get(device)?.name ?? `if${device}`);
        const parts = [`${destination} dev ${name} proto ${protocol ?? 3} metric ${metric ?? 0}`];
        if (source !== undefined) parts.push(`src ${source}`);
        if (via !== undefined) parts.push(`via ${via}`);
        if (onlink === true) parts.push("onlink");
        if (mtu !== undefined) parts.push(`mtu ${mtu}`);
        if (type !== undefined && type !== "unicast") parts.push(type);
        return parts.join(" ");
      })
      .sort();
  }

  /** Returns neighbor entries like "10.0.0.1 dev cali1 MAC" and FDB entries like "fdb MAC dev vxlan.calico to IP". */
  neighborListing(): string[] {
    return [...this.#neighbors.values()]
      .map(({ address = "-", device, forwarding, mac = "-" }) => {
        const name = this.#links.get(device)?.name ?? "-";
        return forwarding === true ? `fdb ${mac} dev ${name} to ${address}` : `${address} dev ${name} ${mac}`;
      })
      .sort();
  }

  /** Simulates another process adding a neighbor or FDB entry. */
  putNeighbor(neighbor: Neighbor): void {
    this.#neighbors.set(neighborKey(neighbor), neighbor);
  }

  /** Creates or updates a link and notifies the monitors. Setting a link down deletes its routes. */
  setLink(index: number, name: string, up = true, mtu = 1500, mac?: string): void {
    this.putLink({ index, name, up, running: up, flags: 0, mtu, ...(mac === undefined ? {} : { mac }) });
  }

  /** Like {@link setLink}, for a link with any attributes. */
  putLink(link: Link): void {
    this.#links.set(link.index, link);
    if (!link.up) this.#dropRoutesOf(link.index);
    this.emit({ kind: "link", link });
  }

  removeLink(index: number): void {
    const link = this.#links.get(index);
    if (link === undefined) return;
    this.#links.delete(index);
    this.queues.dropDevice(index);
    this.#dropRoutesOf(index);
    this.#dropAddressesOf(index);
    this.emit({ kind: "link-removed", link });
  }

  addAddress(device: number, text: string, scope?: RouteScope): void {
    const address: InterfaceAddress = {
      device,
      address: text,
      ...(scope === undefined ? {} : { scope }),
    };
    this.#addresses.push(address);
    this.emit({ kind: "address", address });
  }

  /** Moves an address to another interface, or only removes it if `device` is undefined. */
  moveAddress(address: string, device: number | undefined): void {
    const index = this.#addresses.findIndex((existing) => existing.address === address);
    const [removed] = index < 0 ? [] : this.#addresses.splice(index, 1);
    if (removed !== undefined) {
      this.#disableIpv4(removed);
      this.emit({ kind: "address-removed", address: removed });
    }
    if (device !== undefined) this.addAddress(device, address);
  }

  /** Simulates another process adding a route, without a notification. */
  putRoute(route: Route): void {
    this.#routes.set(keyOf(route), route);
  }

  dropRoute(route: Route): void {
    this.#routes.delete(keyOf(route));
  }

  /** Simulates a socket buffer overflow that drops route notifications. */
  dropNotifications(): void {
    for (const { onResync } of this.#monitors) onResync();
  }

  emit(...events: readonly RouteEvent[]): void {
    for (const { onEvents } of this.#monitors) onEvents(events);
  }

  breakMonitor(): void {
    for (const { onError } of this.#monitors) onError(new Error("The monitor broke"));
  }

  #dropAddressesOf(device: number): void {
    for (let i = this.#addresses.length - 1; i >= 0; i--)
      if (this.#addresses[i]?.device === device) this.#addresses.splice(i, 1);
  }

  /** Models fib_disable_ip(): removing a device's last IPv4 address silently deletes all of its IPv4 routes. */
  #disableIpv4({ address, device }: InterfaceAddress): void {
    const hasIpv4 = this.#addresses.some((existing) => existing.device === device && isIpv4(existing.address));
    if (isIpv4(address) && !hasIpv4) this.#dropRoutesOf(device, isIpv4);
  }

  #dropRoutesOf(device: number, matches: (address: string) => boolean = () => true): void {
    for (const [key, route] of this.#routes)
      if (route.device === device && matches(route.destination)) this.#routes.delete(key);
    for (const [key, neighbor] of this.#neighbors)
      if (neighbor.device === device && matches(neighbor.address ?? "")) this.#neighbors.delete(key);
  }

  #addVxlan({ mac, mtu = 1500, name, up = false, ...settings }: VxlanLink): string | undefined {
    if (this.link(name) !== undefined) return "EEXIST";
    const index = this.#nextIndex++;
    const { vni, port, local, parent } = settings;
    const vxlan: VxlanInfo = {
      vni,
      port,
      learning: settings.learning === true,
      l2miss: false,
      gbp: false,
      external: false,
      ...(local === undefined ? {} : { local }),
      ...(parent === undefined ? {} : { parent }),
    };
    const link: Link = { index, name, up, running: up, flags: 0, mtu, kind: "vxlan", vxlan, ...(mac && { mac }) };
    this.#links.set(index, link);
    this.emit({ kind: "link", link });
    return undefined;
  }

  #addPlain({ kind, mtu = 1500, name, up = false }: PlainLink): string | undefined {
    if (this.missingKinds.has(kind)) return "EOPNOTSUPP";
    if (this.link(name) !== undefined) return "EEXIST";
    const link: Link = { index: this.#nextIndex++, name, up, running: up, flags: 0, mtu, kind };
    this.#links.set(link.index, link);
    this.emit({ kind: "link", link });
    return undefined;
  }

  #replaceAddress({ address, device, scope }: InterfaceAddress): void {
    const index = this.#addresses.findIndex((existing) => existing.device === device && existing.address === address);
    if (index >= 0) this.#addresses.splice(index, 1);
    this.addAddress(device, address, scope);
  }

  #applyOperation(operation: RouteOperation): string | undefined {
    switch (operation.kind) {
      case "replace-route": {
        const { route } = operation;
        if (route.destination === this.failWritesOf) return "EPERM";
        const link = route.device === undefined ? undefined : this.#links.get(route.device);
        if (route.device !== undefined && link === undefined) return "ENODEV";
        if (link?.up === false) return "ENETDOWN";
        if (this.withoutIpv6.has(link?.index ?? 0) && !isIpv4(route.destination)) return "EACCES";
        this.#routes.set(keyOf(route), route);
        return undefined;
      }
      case "delete-route":
        return this.#routes.delete(keyOf(operation.route)) ? undefined : "ESRCH";
      case "replace-neighbor":
        if (operation.neighbor.address === this.failWritesOf) return "EPERM";
        if (!this.#links.has(operation.neighbor.device)) return "ENODEV";
        this.putNeighbor(operation.neighbor);
        return undefined;
      case "delete-neighbor":
        if (operation.neighbor.address === this.failWritesOf) return "EPERM";
        return this.#neighbors.delete(neighborKey(operation.neighbor)) ? undefined : "ENOENT";
      case "replace-qdisc":
      case "delete-qdisc":
      case "add-redirect":
        return this.queues.write(operation);
      case "add-rule":
        if (this.#rules.some((rule) => isDeepStrictEqual(rule, operation.rule))) return "EEXIST";
        this.#rules.push(operation.rule);
        return undefined;
      case "delete-rule": {
        const index = this.#rules.findIndex((rule) => JSON.stringify(rule) === JSON.stringify(operation.rule));
        if (index < 0) return "ENOENT";
        this.#rules.splice(index, 1);
        return undefined;
      }
      case "add-link":
        return this.#addPlain(operation.plain);
      case "add-vxlan":
        return this.#addVxlan(operation.vxlan);
      case "change-link": {
        const link = typeof operation.link === "number" ? this.#links.get(operation.link) : this.link(operation.link);
        if (link === undefined) return "ENODEV";
        const { mtu = link.mtu, up = link.up } = operation.change;
        this.#links.set(link.index, { ...link, mtu, up, running: up });
        if (!up) this.#dropRoutesOf(link.index);
        return undefined;
      }
      case "delete-link": {
        const link = typeof operation.link === "number" ? this.#links.get(operation.link) : this.link(operation.link);
        if (link === undefined) return "ENODEV";
        this.removeLink(link.index);
        return undefined;
      }
      case "replace-address":
        if (this.withoutIpv6.has(operation.address.device) && !isIpv4(operation.address.address)) return "EACCES";
        this.#replaceAddress(operation.address);
        return undefined;
      case "delete-address": {
        const { address, device } = operation.address;
        const index = this.#addresses.findIndex(
          (existing) => existing.device === device && existing.address === address,
        );
        if (index < 0) return "EADDRNOTAVAIL";
        this.#addresses.splice(index, 1);
        // As in fib_disable_ip(), removing a device's last IPv4 address silently deletes all of its IPv4 routes.
        if (
          !address.includes(":") &&
          !this.#addresses.some((existing) => existing.device === device && isIpv4(existing.address))
        )
          this.#dropRoutesOf(device, isIpv4);
        this.emit({ kind: "address-removed", address: operation.address });
        return undefined;
      }
      default:
        return "EOPNOTSUPP";
    }
  }
}

function keyOf({ destination, metric, table = MAIN_TABLE }: Route): string {
  return `${destination} ${metric ?? 0} ${table}`;
}

function isIpv4(text: string): boolean {
  return !text.includes(":");
}

function neighborKey({ address, device, forwarding, mac }: Neighbor): string {
  return forwarding === true ? `fdb ${device} ${mac}` : `${device} ${address}`;
}

function describe(operation: RouteOperation): string {
  switch (operation.kind) {
    case "add-route":
    case "replace-route":
    case "delete-route":
      return `${operation.kind} ${operation.route.destination}`;
    case "add-neighbor":
    case "replace-neighbor":
    case "delete-neighbor":
      return `${operation.kind} ${operation.neighbor.address ?? "-"}`;
    case "add-link":
      return `${operation.kind} ${operation.plain.name}`;
    case "add-vxlan":
      return `${operation.kind} ${operation.vxlan.name}`;
    case "change-link":
    case "delete-link":
      return `${operation.kind} ${operation.link}`;
    case "replace-address":
    case "delete-address":
      return `${operation.kind} ${operation.address.address}`;
    default:
      return operation.kind;
  }
}

function failure(op: string, errnoName: string): NetlinkError {
  return new NetlinkError(`${op}: ${errnoName}`, { code: "NETLINK_REFUSED", op, errno: 1, errnoName });
}
