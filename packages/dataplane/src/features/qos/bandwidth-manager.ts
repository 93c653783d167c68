import { pushAll } from "@bulrush/base";
import { hasErrno, type Link, type RouteOperation } from "@bulrush/netlink";
import type { DriftItem } from "../../api/drift-report.ts";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import type { WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import { deviceDrift } from "../../kernel/device-drift.ts";
import { isWorkloadInterface } from "../../kernel/interface-names.ts";
import type { Interfaces } from "../../kernel/interfaces.ts";
import type { Kernel, RouteAccess } from "../../kernel/kernel.ts";
import { type Bandwidth, planBandwidth, IFB_DEVICE_PREFIX, ifbDeviceName } from "./bandwidth-plan.ts";
import { tokenBucketOf } from "./token-bucket.ts";

/** Programming a bandwidth limit takes up to two passes: one creates the IFB device and the next configures it. */
const ROUNDS = 2;

const UNLIMITED: Bandwidth = { ingress: undefined, egress: undefined };

/**
 * Enforces workload bandwidth limits with token bucket qdiscs. Interfaces without a limit cause no work: qdiscs are
 * listed only at startup, on resync, and on a change to an interface that has or had a limit.
 *
 * Invariant: after the first full listing, `#limited` holds every interface that may have a Bulrush qdisc.
 */
export class BandwidthManager implements Reconciler {
  readonly #endpoints: WorkloadEndpoints;
  readonly #prefixes: readonly string[];
  readonly #dirty = new Set<string>();
  readonly #limited = new Set<string>();
  #isResync = true;
  #listedOnce = false;

  constructor(endpoints: WorkloadEndpoints, interfaces: Interfaces, prefixes: readonly string[]) {
    this.#endpoints = endpoints;
    this.#prefixes = prefixes;
    endpoints.onInterfaceChange.add((name) => this.#dirty.add(name));
    interfaces.onChange.add((name) => this.#onInterfaceChange(name));
  }

  queueResync(): void {
    this.#isResync = true;
  }

  apply(context: ApplyContext): void {
    const isResync = this.#isResync;
    const names = new Set([...this.#dirty].filter((name) => this.#limited.has(name) || this.#hasLimit(name)));
    if (!isResync && names.size === 0) {
      this.#dirty.clear();
      return;
    }
    const changed = new Set(this.#dirty);
    /** Interfaces for which a kernel write failed. The remaining rounds of the loop below skip them. */
    const failedInterfaces = new Set<string>();
    const access = context.kernel.routes;
    try {
      for (let round = 0; round < ROUNDS; round++) {
        const { operations, owners } = excludeInterfaces(failedInterfaces, this.#plan(access, isResync, names));
        if (operations.length === 0) break;
        const isDrift = (name: string): boolean => this.#listedOnce && round === 0 && !changed.has(name);
        context.repaired(driftOf(new Set(owners.filter(isDrift)), operations, owners));
        const failed = access.apply(operations).filter(({ error }) => !hasErrno(error, "ENODEV", "ENOENT"));
        for (const { error, index } of failed) {
          context.fail(`limit the bandwidth of ${owners[index]}`, error);
          failedInterfaces.add(owners[index] ?? "");
        }
      }
    } catch (error) {
      context.fail("apply bandwidth limits", error);
    }
    this.#isResync = context.hasFailed;
    if (!context.hasFailed) {
      this.#listedOnce = true;
      this.#dirty.clear();
    }
  }

  inspect({ routes: access }: Kernel): readonly DriftItem[] {
    const limited = [...this.#limited];
    const { operations, owners } = this.#plan(access, true, new Set());
    // Restore the set of bandwidth-limited interfaces, because `#plan` updates it as if the plan had been applied.
    this.#limited.clear();
    for (const name of limited) this.#limited.add(name);
    return driftOf(new Set(owners), operations, owners);
  }

  /** Marks a bandwidth-limited workload interface for resync when it or its IFB device changes. */
  #onInterfaceChange(name: string): void {
    if (!name.startsWith(IFB_DEVICE_PREFIX)) {
      if (this.#limited.has(name) || this.#hasLimit(name)) this.#dirty.add(name);
      return;
    }
    for (const limited of this.#limited) if (ifbDeviceName(limited) === name) this.#dirty.add(limited);
  }

  #hasLimit(name: string): boolean {
    const { egress, ingress } = this.#desiredBandwidth(name, 0);
    return ingress !== undefined || egress !== undefined;
  }

  #desiredBandwidth(name: string, mtu: number): Bandwidth {
    const controls = this.#endpoints.managedOwnerOf(name)?.endpoint.qos_controls;
    if (controls === undefined) return UNLIMITED;
    return { ingress: tokenBucketOf(controls, "ingress", mtu), egress: tokenBucketOf(controls, "egress", mtu) };
  }

  #plan(access: RouteAccess, isResync: boolean, names: ReadonlySet<string>): Plan {
    const links = access.links();
    const byName = new Map(links.map((link) => [link.name, link]));
    const qdiscs = Map.groupBy(access.qdiscs(), ({ device }) => device);
    const operations: RouteOperation[] = [];
    const owners: string[] = [];
    const add = (name: string, planned: readonly RouteOperation[]): void => {
      pushAll(operations, planned);
      for (const _ of planned) owners.push(name);
    };
    const desiredDevices = new Set<string>();
    for (const link of links) {
      if (!isWorkloadInterface(link.name, this.#prefixes)) continue;
      const desired = this.#desiredBandwidth(link.name, link.mtu);
      const isLimited = desired.ingress !== undefined || desired.egress !== undefined;
      const ifbDevice = byName.get(ifbDeviceName(link.name));
      if (ifbDevice !== undefined || isLimited) desiredDevices.add(ifbDeviceName(link.name));
      if (!isResync && !names.has(link.name)) continue;
      if (isLimited) this.#limited.add(link.name);
      else this.#limited.delete(link.name);
      const linkQdiscs = [...(qdiscs.get(link.index) ?? []), ...(qdiscs.get(ifbDevice?.index ?? 0) ?? [])];
      const filters = linkQdiscs.some(({ kind }) => kind === "ingress") ? access.ingressFilters(link.index) : [];
      add(link.name, planBandwidth(desired, { link, ifbDevice, qdiscs: linkQdiscs, filters }));
    }
    const ownerOf = new Map([...this.#limited].map((name) => [ifbDeviceName(name), name]));
    for (const name of this.#limited) if (!byName.has(name)) this.#limited.delete(name);
    for (const link of staleIfbDevices(links, desiredDevices))
      add(ownerOf.get(link.name) ?? link.name, [{ kind: "delete-link", link: link.index }]);
    return { operations, owners };
  }
}

interface Plan {
  readonly operations: readonly RouteOperation[];
  /** The workload interface that each operation belongs to, at the same index as in `operations`. */
  readonly owners: readonly string[];
}

/** Returns the IFB devices whose workload interface no longer exists. */
function staleIfbDevices(links: readonly Link[], desired: ReadonlySet<string>): Link[] {
  return links.filter(({ kind, name }) => kind === "ifb" && name.startsWith(IFB_DEVICE_PREFIX) && !desired.has(name));
}

function excludeInterfaces(failedInterfaces: ReadonlySet<string>, { operations, owners }: Plan): Plan {
  if (failedInterfaces.size === 0) return { operations, owners };
  const isIncluded = (_: unknown, i: number): boolean => !failedInterfaces.has(owners[i] ?? "");
  return { operations: operations.filter(isIncluded), owners: owners.filter(isIncluded) };
}

/** Converts the planned operations of the named interfaces into drift items. `owners[i]` owns `operations[i]`. */
function driftOf(
  names: ReadonlySet<string>,
  operations: readonly RouteOperation[],
  owners: readonly string[],
): DriftItem[] {
  return [...names].flatMap((name) =>
    deviceDrift(
      name,
      operations.filter((_, i) => owners[i] === name),
    ),
  );
}
