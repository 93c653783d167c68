/**
 * In Bulrush's own pod network, the ptp plugin gives each pod's veth a gateway address and a route, once. A network
 * manager that adopts the veth removes them, and the pod would stay cut off.
 */
import { containsCidr, formatCidr, maskCidr, maxPrefixLength, parseCidr } from "@bulrush/ip";
import { hasErrno, type RouteOperation } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import type { DriftItem } from "../../api/drift-report.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { routedNets } from "../../core/workload-endpoints.ts";
import type { AddressRemoval, RouteChange } from "../../kernel/interface-monitor.ts";
import { enabledFamilies } from "../../kernel/kernel-support.ts";

/** RTPROT_BOOT, which the plugin's routes have. The route table would delete a route with Bulrush's own protocol. */
const BOOT_PROTOCOL = 3;
/** The object exists, the veth is going down or away, or it has IPv6 disabled. */
const HARMLESS_ERRNOS = ["EEXIST", "ENETDOWN", "ENODEV", "ENXIO", "EACCES"] as const;

interface Repair {
  readonly operation: RouteOperation;
  readonly item: DriftItem;
}

/**
 * Restores what the plugin wrote for running pods. It only creates: the kernel refuses what exists, so another veth's
 * route is never replaced, and the routes of a pod go with its veth.
 */
export class PodRoutes implements Reconciler {
  readonly #host: Host;
  /** The veths to check in the next apply. */
  readonly #dirty = new Set<string>();
  #checksAll = true;
  #podCidrs: readonly string[] = [];

  constructor(host: Host) {
    this.#host = host;
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "HostMetadataUpdate" && message.hostname === this.#host.config.FelixHostname)
      this.#podCidrs = message.pod_cidrs ?? [];
  }

  /** The kernel deletes IPv4 routes without an event when a link goes down, or loses its last address. */
  onInterfaceEvent(name: string): void {
    if (this.#isPodVeth(name)) this.#dirty.add(name);
  }

  onRouteEvent(event: RouteChange | AddressRemoval): boolean {
    const isAddition = event.kind === "route";
    if (isAddition) return false;
    const { device = 0 } = event.kind === "address-removed" ? event.address : event.route;
    const link = this.#host.interfaces.byIndex(device);
    // A veth that is down or gone belongs to a pod that is stopping, and the apply would be wasted.
    if (link === undefined || !this.#isPodVeth(link.name) || !this.#isRunning(device)) return false;
    this.#dirty.add(link.name);
    return true;
  }

  queueResync(): void {
    this.#checksAll = true;
  }

  apply(context: ApplyContext): void {
    if (this.#checksAll) for (const { endpoint } of this.#host.endpoints.all()) this.#dirty.add(endpoint.name);
    this.#checksAll = false;
    const repairs = [...this.#dirty].flatMap((name) => this.#repairsOf(name));
    this.#dirty.clear();
    if (repairs.length === 0) return;
    try {
      const failures = context.kernel.routes.apply(repairs.map(({ operation }) => operation));
      const refused = new Set(failures.map(({ index }) => index));
      context.repaired(repairs.filter((_, index) => !refused.has(index)).map(({ item }) => item));
      const failure = failures.find(({ error }) => !hasErrno(error, ...HARMLESS_ERRNOS));
      if (failure !== undefined) throw failure.error;
    } catch (error) {
      this.#checksAll = true;
      context.fail("restore the routes of pods", error);
    }
  }

  #isPodVeth(name: string): boolean {
    return this.#host.endpoints.ownerOf(name)?.attachment?.kind === "routed";
  }

  #isRunning(device: number): boolean {
    try {
      return this.#host.kernel.routes.link(device)?.running === true;
    } catch {
      return true;
    }
  }

  #repairsOf(name: string): Repair[] {
    const { config, endpoints, interfaces } = this.#host;
    const link = interfaces.get(name);
    const endpoint = endpoints.ownerOf(name)?.endpoint;
    if (link?.up !== true || endpoint?.name !== name || !this.#isPodVeth(name)) return [];
    const device = link.index;
    const detail = `dev ${name}`;
    const nets = enabledFamilies(config).flatMap((family) => routedNets(endpoint, family));
    return nets.flatMap((destination): Repair[] => {
      const gateway = this.#gatewayOf(destination);
      if (gateway === undefined) return [];
      const route = { destination, device, protocol: BOOT_PROTOCOL, scope: "host" } as const;
      return [
        {
          operation: { kind: "add-address", address: { device, address: gateway, noDad: true } },
          item: { kind: "route", name: gateway, state: "missing", detail: `gateway address on ${name}` },
        },
        {
          operation: { kind: "add-route", route },
          item: { kind: "route", name: destination, state: "missing", detail },
        },
      ];
    });
  }

  /** Returns host-local's gateway for a pod's address, as a host CIDR. Returns undefined outside the node's pod CIDRs. */
  #gatewayOf(net: string): string | undefined {
    const pod = parseCidr(net);
    const ranges = this.#podCidrs.flatMap((text) => parseCidr(text) ?? []);
    const range = ranges.find((cidr) => pod !== undefined && containsCidr(cidr, pod));
    if (range === undefined) return undefined;
    const { family, words } = maskCidr(range);
    const first = words.with(-1, (words.at(-1) ?? 0) + 1);
    return formatCidr({ family, words: first, prefixLength: maxPrefixLength(family) });
  }
}
