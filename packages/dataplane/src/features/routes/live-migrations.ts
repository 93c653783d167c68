import { messageOf } from "@bulrush/base";
import { type Cidr, formatAddress, formatCidr, isHostCidr, parseCidr } from "@bulrush/ip";
import type { AnnouncementWatch } from "@bulrush/netlink";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import type { WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import type { Interfaces } from "../../kernel/interfaces.ts";
import { Listeners } from "../../kernel/listeners.ts";

/** Poll interval for the announcement that a migrating VM sends when it starts running on this node. */
const POLL_MS = 100;

/** The live migration state of the VM on a workload interface. */
type Migration =
  /** The VM is migrating to this node and has not announced itself yet. */
  | { readonly kind: "target"; watch?: AnnouncementWatch; device?: number }
  /**
   * The VM is migrating to this node, but the agent cannot listen for its gratuitous ARP. The VM therefore gets normal
   * routes immediately.
   */
  | { readonly kind: "unwatched" }
  /** The migrating VM has announced its address on this node. Other nodes may still route to the source node. */
  | { readonly kind: "live" }
  /** The migration has ended, but other nodes may still route to the source node. */
  | { readonly kind: "time-wait"; untilMs: number | undefined };

/**
 * Controls the route priority of VMs that live-migrate to this node. A VM gets no routes until it arrives. Its routes
 * then outrank the source node's routes until routing has converged.
 *
 *     role "target" ──> target: no routes ──VM announces──> live: elevated ──role cleared──> time-wait: elevated
 *                         │ role cleared                      │ role "source" or endpoint removed    │ 30 s
 *                         └──────────────> normal <───────────┴──────────────────────────────────────┘
 *
 * After a restart, an existing elevated route shows that the VM has arrived. A restart ends time-wait early.
 * Invariant: announcement watches are open only for targets, on the interface's current index.
 */
export class LiveMigrations implements Reconciler {
  /** Notified with the name of an interface whose route priority has changed. */
  readonly onChange: Listeners<string> = new Listeners();
  readonly #convergenceMs: number;
  readonly #elevated: DataplaneConfig["elevatedRoutePriority"];
  readonly #endpoints: WorkloadEndpoints;
  readonly #interfaces: Interfaces;
  readonly #migrations = new Map<string, Migration>();

  constructor(config: DataplaneConfig, endpoints: WorkloadEndpoints, interfaces: Interfaces) {
    this.#convergenceMs = config.liveMigrationConvergenceMs;
    this.#elevated = config.elevatedRoutePriority;
    this.#endpoints = endpoints;
    this.#interfaces = interfaces;
    endpoints.onInterfaceChange.add((name) => this.#onRoleChange(name));
  }

  /** Returns the priority of an interface's workload routes. "none" means that no routes are programmed. */
  priorityOf(name: string): "none" | "elevated" | "normal" {
    const kind = this.#migrations.get(name)?.kind;
    return kind === undefined || kind === "unwatched" ? "normal" : kind === "target" ? "none" : "elevated";
  }

  apply(context: ApplyContext): void {
    const { nowMs } = context;
    for (const [name, migration] of this.#migrations)
      if (migration.kind === "target") {
        context.requeueAt(nowMs + POLL_MS);
        const result = this.#pollTarget(name, migration, context);
        if (result === "pending") continue;
        migration.watch?.close();
        this.#migrations.set(name, { kind: result === "arrived" ? "live" : "unwatched" });
        if (result === "arrived") this.#reportArrival(name, context);
        this.onChange.notify(name);
        context.requeueAt(nowMs);
      } else if (migration.kind === "time-wait") {
        migration.untilMs ??= nowMs + this.#convergenceMs;
        context.requeueAt(Math.max(nowMs, migration.untilMs));
        if (nowMs < migration.untilMs) continue;
        this.#migrations.delete(name);
        this.onChange.notify(name);
      }
  }

  /** Stops listening for address announcements, such as gratuitous ARP, from migrating VMs. */
  stop(): void {
    for (const migration of this.#migrations.values()) if (migration.kind === "target") migration.watch?.close();
    this.#migrations.clear();
  }

  /**
   * Returns true if a migrating VM has a route with elevated priority, which shows that the agent saw the VM arrive
   * before restarting.
   */
  #hasElevatedRoute(name: string, device: number, context: ApplyContext): boolean {
    const nets = new Set(this.#addressesOf(name).map(formatCidr));
    try {
      return context.kernel.routes
        .routes({ device })
        .some(
          ({ destination, metric }) =>
            nets.has(destination) && metric === this.#elevated[destination.includes(":") ? 6 : 4],
        );
    } catch (error) {
      context.log("warn", "Failed to list routes of live migration target", {
        interface: name,
        error: messageOf(error),
      });
      return false;
    }
  }

  #addressesOf(name: string): Cidr[] {
    const endpoint = this.#endpoints.ownerOf(name)?.endpoint;
    return [...(endpoint?.ipv4_nets ?? []), ...(endpoint?.ipv6_nets ?? [])].flatMap((net) => {
      const cidr = parseCidr(net);
      return cidr !== undefined && isHostCidr(cidr) ? [cidr] : [];
    });
  }

  #reportArrival(name: string, { messages }: ApplyContext): void {
    const workload = this.#endpoints.ownerOf(name);
    if (workload === undefined) return;
    const addresses = this.#addressesOf(name).map((cidr) => formatAddress(cidr));
    messages.push({ msg: "LiveMigrationArrival", id: workload.id, addresses });
  }

  #onRoleChange(name: string): void {
    const role = this.#endpoints.ownerOf(name)?.endpoint.live_migration_role;
    const hasEndpoint = this.#endpoints.ownerOf(name) !== undefined;
    const migration = this.#migrations.get(name);
    if (role === "target") {
      if (migration === undefined || migration.kind === "time-wait") this.#migrations.set(name, { kind: "target" });
      return;
    }
    if (migration === undefined) return;
    if (migration.kind === "target") migration.watch?.close();
    if (migration.kind !== "target" && migration.kind !== "unwatched" && hasEndpoint && role !== "source") {
      if (migration.kind === "live") this.#migrations.set(name, { kind: "time-wait", untilMs: undefined });
      return;
    }
    this.#migrations.delete(name);
  }

  /** Checks whether a VM that is migrating to this node has announced its address. Starts listening if necessary. */
  #pollTarget(
    name: string,
    target: Extract<Migration, { kind: "target" }>,
    context: ApplyContext,
  ): "pending" | "arrived" | "watch-failed" {
    const device = this.#interfaces.get(name)?.index;
    if (device !== target.device) {
      target.watch?.close();
      delete target.watch;
      delete target.device;
    }
    if (device === undefined) return "pending";
    if (target.device === undefined) {
      target.device = device;
      try {
        target.watch = context.kernel.openAnnouncementWatch(device);
      } catch (error) {
        context.log(
          "warn",
          "Failed to watch for live migration announcements (requires NET_RAW); programming routes immediately",
          { interface: name, error: messageOf(error) },
        );
        return "watch-failed";
      }
      if (this.#hasElevatedRoute(name, device, context)) return "arrived";
    }
    return target.watch?.poll() === true ? "arrived" : "pending";
  }
}
