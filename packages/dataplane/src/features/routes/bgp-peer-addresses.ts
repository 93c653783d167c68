import { formatAddress, parseAddress } from "@bulrush/ip";
import { hasErrno, type InterfaceAddress, type RouteOperation } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import type { DriftItem } from "../../api/drift-report.ts";
import type { Log } from "../../api/handle.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import type { WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import { isWorkloadInterface } from "../../kernel/interface-names.ts";
import type { Interfaces } from "../../kernel/interfaces.ts";
import type { Kernel, RouteAccess } from "../../kernel/kernel.ts";
import { OWN_PROTOCOL } from "./route-ownership.ts";

const FULL_LENGTH = { 4: 32, 6: 128 } as const;

/**
 * Assigns the host's BGP peering addresses, one per IP family, to the interface of each workload that a BGPPeer
 * selects, and removes them from other workload interfaces.
 *
 *     GlobalBGPConfigUpdate ── peering addresses ──┐
 *     endpoints ── which workloads are peers ──────┼──> desired addresses <──compare──> actual addresses
 *     interfaces ── link and address events ───────┘
 *
 * On a workload interface, Bulrush owns the addresses with protocol 80, which Linux stores since 5.18. Once a peering
 * address is configured, it also owns current and former peering addresses and link-scoped /32 addresses. If none is
 * configured, one scan at startup removes the addresses of a previous run.
 *
 * Must run before routes are applied: the kernel silently drops an interface's routes and neighbors when its last IPv4
 * address is removed.
 * Invariant: `#seenAddresses` holds every peering address configured since startup.
 */
export class BgpPeerAddresses implements Reconciler {
  /** Called for an interface that may have lost its IPv4 routes and neighbors. */
  readonly #onRoutesLost: (name: string) => void;
  readonly #config: DataplaneConfig;
  readonly #endpoints: WorkloadEndpoints;
  readonly #interfaces: Interfaces;
  readonly #dirty = new Set<string>();
  readonly #seenAddresses = new Set<string>();
  /** Each interface's `Plan.state` at the last apply, by interface name. Used to distinguish drift from updates. */
  readonly #lastStates = new Map<string, string>();
  /** Interfaces for which the "IPv6 is disabled" warning has been logged. */
  readonly #withoutIpv6 = new Set<string>();
  /** The current peering addresses, as /32 or /128 CIDRs. */
  #peering: readonly string[] = [];
  #isResyncDue = true;
  /** True until the first successful scan for BGP peering addresses that a previous agent run left on interfaces. */
  #mayHaveLeftovers = true;

  constructor({ config, endpoints, interfaces }: Host, onRoutesLost: (name: string) => void) {
    this.#onRoutesLost = onRoutesLost;
    this.#config = config;
    this.#endpoints = endpoints;
    this.#interfaces = interfaces;
    const markDirty = (name: string): void => {
      if (isWorkloadInterface(name, config.InterfacePrefix)) this.#dirty.add(name);
    };
    endpoints.onInterfaceChange.add(markDirty);
    interfaces.onChange.add(markDirty);
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg !== "GlobalBGPConfigUpdate") return;
    const texts = [message.local_workload_peering_ip_v4, message.local_workload_peering_ip_v6];
    this.#peering = texts.flatMap((text) => {
      const address = parseAddress(text);
      if (address === undefined || (address.family === 6 && !this.#config.ipv6Support)) return [];
      return [`${formatAddress(address)}/${FULL_LENGTH[address.family]}`];
    });
    for (const address of this.#peering) this.#seenAddresses.add(address);
    this.#isResyncDue = true;
    this.#lastStates.clear();
  }

  queueResync(): void {
    this.#isResyncDue = true;
  }

  apply(context: ApplyContext): void {
    if (this.#config.RouteSyncDisabled || (this.#seenAddresses.size === 0 && !this.#mayHaveLeftovers)) {
      this.#dirty.clear();
      return;
    }
    if (!this.#isResyncDue && this.#dirty.size === 0) return;
    const access = context.kernel.routes;
    try {
      const names = this.#isResyncDue ? this.#workloadInterfaces() : this.#dirty;
      const plans = this.#plan(access, names);
      const operations = plans.flatMap((plan) => plan.operations);
      for (const plan of plans) {
        if (plan.operations.length > 0 && this.#lastStates.get(plan.name) === plan.state)
          context.repaired(driftOf(plan));
        this.#lastStates.set(plan.name, plan.state);
      }
      this.#isResyncDue = false;
      this.#dirty.clear();
      if (operations.length > 0)
        for (const { error, operation } of access.apply(operations)) {
          // The interface or address has already been deleted. The interface monitor will report the change.
          if (hasErrno(error, "ENODEV", "EADDRNOTAVAIL")) continue;
          // EACCES means that disable_ipv6 is set on the interface. That is deliberate, so it is not a failure.
          const isIpv6Add = operation.kind === "replace-address" && isIpv6(operation.address.address);
          if (isIpv6Add && hasErrno(error, "EACCES"))
            this.#warnIpv6Disabled(operation.address.device, error, context.log);
          else context.fail("update a BGP peering address", error);
        }
      for (const { name, operations: applied } of plans) if (applied.some(isIpv4Deletion)) this.#onRoutesLost(name);
    } catch (error) {
      context.fail("list BGP peering addresses", error);
    }
    if (context.hasFailed) {
      this.#isResyncDue = true;
      this.#lastStates.clear();
    } else this.#mayHaveLeftovers = false;
  }

  /** Warns once that IPv6 is disabled on an interface. The next resync retries without counting drift. */
  #warnIpv6Disabled(device: number, error: Error, log: Log): void {
    const name = this.#interfaces.byIndex(device)?.name ?? String(device);
    this.#lastStates.delete(name);
    if (!this.#withoutIpv6.has(name))
      log("warn", "Cannot add BGP peering address: IPv6 is disabled", { interface: name, error: error.message });
    this.#withoutIpv6.add(name);
  }

  inspect({ routes: access }: Kernel): readonly DriftItem[] {
    if (this.#seenAddresses.size === 0 || this.#config.RouteSyncDisabled) return [];
    return this.#plan(access, this.#workloadInterfaces()).flatMap(driftOf);
  }

  #workloadInterfaces(): Set<string> {
    const names = new Set<string>();
    for (const { name } of this.#interfaces.all())
      if (isWorkloadInterface(name, this.#config.InterfacePrefix)) names.add(name);
    return names;
  }

  #plan(access: RouteAccess, names: ReadonlySet<string>): Plan[] {
    const byDevice = new Map<number, InterfaceAddress[]>();
    for (const address of access.addresses())
      byDevice.set(address.device, [...(byDevice.get(address.device) ?? []), address]);
    return [...names].flatMap((name) => {
      const link = this.#interfaces.get(name);
      if (link === undefined) {
        this.#lastStates.delete(name);
        this.#withoutIpv6.delete(name);
        return [];
      }
      const isPeer = this.#endpoints.managedOwnerOf(name)?.endpoint.local_bgp_peer !== undefined;
      const desired = isPeer ? this.#peering : [];
      const operations = this.#operations(link.index, desired, byDevice.get(link.index) ?? []);
      // `state` includes whether the link is up, so that IPv6 addresses lost when it goes down do not count as drift.
      return [{ name, operations, state: `${link.index} ${link.up} ${desired.join(" ")}` }];
    });
  }

  #operations(device: number, desired: readonly string[], actual: readonly InterfaceAddress[]): RouteOperation[] {
    const isCorrect = ({ address, scope }: InterfaceAddress): boolean =>
      desired.includes(address) && (isIpv6(address) || scope === "link");
    const correct = new Set(actual.filter(isCorrect).map(({ address }) => address));
    const stale = actual.filter((entry) => !isCorrect(entry) && this.#isOwned(entry));
    // A BGP peering address with the wrong scope conflicts with its replacement, so delete it first. Delete other stale
    // addresses last, so that the interface always has an address.
    const [first, last] = [true, false].map((conflicts) =>
      stale
        .filter(({ address }) => desired.includes(address) === conflicts)
        .map((address): RouteOperation => ({ kind: "delete-address", address })),
    );
    // The address is unique on the link, so skip duplicate address detection. It needs no prefix route.
    const fields = { device, scope: "link", noDad: true, noPrefixRoute: true, protocol: OWN_PROTOCOL } as const;
    const missing = desired
      .filter((address) => !correct.has(address))
      .map((address): RouteOperation => ({ kind: "replace-address", address: { ...fields, address } }));
    return [...(first ?? []), ...missing, ...(last ?? [])];
  }

  #isOwned({ address, protocol, scope }: InterfaceAddress): boolean {
    if (protocol === OWN_PROTOCOL) return true;
    if (this.#seenAddresses.size === 0) return false;
    // Link scope identifies an address as Bulrush's only for IPv4, because the kernel derives an IPv6 address's scope
    // from its prefix.
    return this.#seenAddresses.has(address) || (address.endsWith("/32") && !isIpv6(address) && scope === "link");
  }
}

interface Plan {
  readonly name: string;
  readonly operations: readonly RouteOperation[];
  /** Fingerprint of the interface's index, link state and desired addresses. */
  readonly state: string;
}

function isIpv4Deletion(operation: RouteOperation): boolean {
  return operation.kind === "delete-address" && !isIpv6(operation.address.address);
}

function isIpv6(address: string): boolean {
  return address.includes(":");
}

function driftOf({ name, operations }: Plan): DriftItem[] {
  return operations.flatMap((operation): DriftItem[] => {
    if (operation.kind !== "replace-address" && operation.kind !== "delete-address") return [];
    const state = operation.kind === "replace-address" ? "missing" : "unknown";
    return [{ kind: "device", name, state, detail: `address ${operation.address.address}` }];
  });
}
