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
        const steps = this.#plan(access, isResync, names).filter(({ owner }) => !failedInterfaces.has(owner));
        if (steps.length === 0) break;
        if (this.#listedOnce && round === 0) {
          const repairs = steps.filter(({ owner }) => !changed.has(owner));
          context.repaired(driftOf(repairs));
        }
        const failures = access.apply(steps.map(({ operation }) => operation));
        for (const { error, index } of failures) {
          if (hasErrno(error, "ENODEV", "ENOENT")) continue;
          const owner = steps[index]?.owner ?? "";
          context.fail(`limit the bandwidth of ${owner}`, error);
          failedInterfaces.add(owner);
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
    const steps = this.#plan(access, true, new Set());
    // Restore the set of bandwidth-limited interfaces, because `#plan` updates it as if the plan had been applied.
    this.#limited.clear();
    for (const name of limited) this.#limited.add(name);
    return driftOf(steps);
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

  #plan(access: RouteAccess, isResync: boolean, names: ReadonlySet<string>): Step[] {
    const links = access.links();
    const byName = new Map(links.map((link) => [link.name, link]));
    const qdiscs = Map.groupBy(access.qdiscs(), ({ device }) => device);
    const steps: Step[] = [];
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
      for (const operation of planBandwidth(desired, { link, ifbDevice, qdiscs: linkQdiscs, filters }))
        steps.push({ owner: link.name, operation });
    }
    const ownerOf = new Map([...this.#limited].map((name) => [ifbDeviceName(name), name]));
    for (const name of this.#limited) if (!byName.has(name)) this.#limited.delete(name);
    for (const link of staleIfbDevices(links, desiredDevices))
      steps.push({ owner: ownerOf.get(link.name) ?? link.name, operation: { kind: "delete-link", link: link.index } });
    return steps;
  }
}

/** A planned operation, with the workload interface that it belongs to. */
interface Step {
  readonly owner: string;
  readonly operation: RouteOperation;
}

/** Returns the IFB devices whose workload interface no longer exists. */
function staleIfbDevices(links: readonly Link[], desired: ReadonlySet<string>): Link[] {
  return links.filter(({ kind, name }) => kind === "ifb" && name.startsWith(IFB_DEVICE_PREFIX) && !desired.has(name));
}

/** Describes the drift that the steps repair, by workload interface. */
function driftOf(steps: readonly Step[]): DriftItem[] {
  return [...Map.groupBy(steps, ({ owner }) => owner)].flatMap(([name, own]) => {
    const operations = own.map(({ operation }) => operation);
    return deviceDrift(name, operations);
  });
}
