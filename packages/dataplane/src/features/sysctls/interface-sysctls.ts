import { hasCode, messageOf, pushAll } from "@bulrush/base";
import type { DriftItem } from "../../api/drift-report.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import type { LocalWorkload, WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import type { Interfaces } from "../../kernel/interfaces.ts";
import type { Kernel, Sysctls } from "../../kernel/kernel.ts";
import { sysctlDrift } from "./sysctl-drift.ts";

/** A per-interface sysctl and its desired value. */
interface Setting {
  readonly path: string;
  readonly value: string;
  /**
   * If true, failing to write this sysctl only logs a warning and does not stop the endpoint from being reported as up.
   */
  readonly optional?: boolean;
}

/**
 * Configures the sysctls of workload interfaces that are up: enables proxy ARP, proxy NDP and forwarding, and disables
 * accepting router advertisements from workloads.
 *
 * Invariant: `#configured` maps each successfully configured interface's name to its index at the time.
 */
export class InterfaceSysctls implements Reconciler {
  readonly #config: DataplaneConfig;
  readonly #endpoints: WorkloadEndpoints;
  readonly #interfaces: Interfaces;
  readonly #configured = new Map<string, number>();
  readonly #dirty = new Set<string>();
  #isResync = false;

  constructor(config: DataplaneConfig, endpoints: WorkloadEndpoints, interfaces: Interfaces) {
    this.#config = config;
    this.#endpoints = endpoints;
    this.#interfaces = interfaces;
    endpoints.onInterfaceChange.add((name) => {
      this.#configured.delete(name);
      this.#dirty.add(name);
    });
    interfaces.onChange.add((name) => this.#dirty.add(name));
  }

  /** Returns true if the interface's required sysctls have been set. */
  isConfigured(name: string): boolean {
    const index = this.#configured.get(name);
    return index !== undefined && index === this.#interfaces.get(name)?.index;
  }

  /** The interfaces whose sysctls the last apply failed to set. */
  get pending(): Iterable<string> {
    return this.#dirty;
  }

  /** Schedules a check of all workload interface sysctls for the next apply. */
  queueResync(): void {
    this.#isResync = true;
  }

  /** Returns the sysctl drift of the configured interfaces. Throws if a sysctl cannot be read. */
  inspect({ sysctls }: Kernel): DriftItem[] {
    return [...this.#configured.keys()].flatMap((name) => this.#differences(name, sysctls));
  }

  #differences(name: string, sysctls: Sysctls): DriftItem[] {
    const workload = this.#endpoints.ownerOf(name);
    if (workload === undefined || this.#dirty.has(name) || !this.isConfigured(name)) return [];
    return sysctlDrift(
      sysctls,
      this.#settings(name, workload, sysctls).filter(({ optional }) => optional !== true),
    );
  }

  #readBack(sysctls: Sysctls): DriftItem[] {
    const drift: DriftItem[] = [];
    for (const name of this.#configured.keys()) {
      const items = this.#differences(name, sysctls);
      if (items.length === 0) continue;
      pushAll(drift, items);
      this.#configured.delete(name);
      this.#dirty.add(name);
    }
    return drift;
  }

  /** Sets the sysctls of new and changed workload interfaces. */
  apply(context: ApplyContext): void {
    if (this.#isResync)
      try {
        context.repaired(this.#readBack(context.kernel.sysctls));
        this.#isResync = false;
      } catch (error) {
        context.fail("read interface sysctls", error);
      }
    for (const name of this.#dirty) {
      const link = this.#interfaces.get(name);
      const workload = this.#endpoints.ownerOf(name);
      if (link?.up !== true || workload === undefined) this.#configured.delete(name);
      else if (this.#configured.get(name) !== link.index) {
        if (!this.#configure(name, workload, context)) continue;
        this.#configured.set(name, link.index);
      }
      this.#dirty.delete(name);
    }
  }

  #configure(name: string, workload: LocalWorkload, context: ApplyContext): boolean {
    const { sysctls } = context.kernel;
    let settings: readonly Setting[];
    try {
      settings = this.#settings(name, workload, sysctls);
    } catch (error) {
      context.fail(`read the sysctls of ${name}`, error);
      return false;
    }
    for (const { optional, path, value } of settings) {
      try {
        const current = sysctls.read(path);
        // Skip a missing sysctl: the interface has been deleted or the IP family is disabled.
        if (current !== undefined && current !== value) sysctls.write(path, value);
      } catch (error) {
        // The interface was deleted between the read and the write. Its endpoint stays down.
        if (hasCode(error, "ENOENT")) return false;
        if (optional === true)
          context.log("warn", "Failed to set an optional sysctl", { path, value, error: messageOf(error) });
        else {
          context.fail(`set ${path} to ${value}`, error);
          return false;
        }
      }
    }
    return true;
  }

  #settings(name: string, { attachment, endpoint }: LocalWorkload, sysctls: Sysctls): Setting[] {
    if (attachment !== undefined || name !== endpoint.name) return [];
    const v4 = `net/ipv4/conf/${name}`;
    const v6 = `net/ipv6/conf/${name}`;
    const allowsSpoofing = this.#config.allowSpoofedSources && endpoint.allow_spoofed_source_prefixes.length > 0;
    // Bulrush does its own reverse path check in raw-PREROUTING, so rp_filter can stay at the system default.
    const rpFilter = allowsSpoofing ? "0" : sysctls.read("net/ipv4/conf/default/rp_filter");
    const settings: Setting[] = [{ path: `${v6}/accept_ra`, value: "0" }];
    if (endpoint.ipv4_nets.length > 0) {
      settings.push(
        { path: `${v4}/route_localnet`, value: "1" },
        { path: `net/ipv4/neigh/${name}/proxy_delay`, value: "0", optional: true },
        { path: `${v4}/proxy_arp`, value: "1" },
        { path: `${v4}/forwarding`, value: "1" },
      );
      if (rpFilter !== undefined) settings.push({ path: `${v4}/rp_filter`, value: rpFilter });
    }
    if (endpoint.ipv6_nets.length > 0 && this.#config.ipv6Support)
      settings.push({ path: `${v6}/proxy_ndp`, value: "1" }, { path: `${v6}/forwarding`, value: "1" });
    return settings;
  }
}
