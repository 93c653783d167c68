import { messageOf } from "@bulrush/base";
import type { ConntrackFlow, FlowEntry } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import type { AddressCleanup } from "../../core/address-cleanup.ts";
import { BackgroundScan, type Scan } from "../../core/background-scan.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { allAddressesOf } from "../../core/workload-endpoints.ts";
import { isOpenConnection, isPickedUp } from "../flow-evaluation/connection-state.ts";
import type { EnforcedPolicy } from "../flow-evaluation/enforced-policy.ts";
import { FlowEvaluator } from "../flow-evaluation/flow-evaluator.ts";
import { UsedAddresses } from "./used-addresses.ts";

/** Maximum number of consecutive attempts. A kernel that cannot list its flows must not keep pods off the network. */
const MAX_ATTEMPTS = 4;
/** Maximum number of addresses that wait for a sweep. It exceeds the addresses of 250,000 dual-stack pods. */
const MAX_QUEUED = 524_288;
/**
 * The time from the start of a sweep to the next. With revocation, a sweep only spares a later pod the wait for a purge.
 * Without it, a sweep also ends inherited flows, so it keeps up with Typha's broadcasts.
 */
const SWEEP_INTERVAL_MS = { withRevocation: 60_000, withoutRevocation: 5000 } as const;

/** Whether each address that needs a sweep has an owner. */
type Addresses = Map<string, "vacant" | "owned">;

/**
 * Deletes the conntrack entries that the next owner of an address must not inherit.
 *
 *     a local pod gets an address that may have entries ──> purge: deletes them before the rules change
 *     a local pod releases an address ──> sweep, in the background: deletes all but the open connections
 *     an address changes its owner elsewhere, without revocation ──> the same sweep, which also deletes denied flows
 *
 * A sweep can be late, so it spares open connections: the address may have moved to another node, or a force-deleted pod
 * may still be closing them.
 */
export class ReleasedAddresses implements Reconciler, AddressCleanup {
  readonly #host: Host;
  readonly #enforced: EnforcedPolicy;
  readonly #used: UsedAddresses;
  readonly #background: BackgroundScan;
  /** The addresses that need a purge if a local workload has them, and whether that must spare open connections. */
  readonly #stale = new Map<string, { readonly sparesConnections: boolean }>();
  /** The addresses that a new local pod has got since their last release. Their entries may be that pod's own. */
  readonly #attached = new Set<string>();
  #attempts = 0;
  #blocked: ReadonlySet<string> = new Set();
  #queued: Addresses = new Map();
  /** The addresses of the running sweep. */
  #sweeping: Addresses = new Map();
  /** The monotonic time before which no sweep starts. */
  #nextSweepAtMs: number;

  constructor(host: Host, enforced: EnforcedPolicy) {
    this.#host = host;
    this.#enforced = enforced;
    this.#used = new UsedAddresses(host);
    this.#background = new BackgroundScan(host);
    this.#nextSweepAtMs = host.clock.monotonicMs();
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "AddressNotices") {
      for (const address of message.owned) this.#onOwned(address);
      for (const address of message.vacant) this.#used.add(address);
      if (!this.#host.config.TerminateDeniedConnections)
        for (const address of message.vacant) this.#enqueue(address, "vacant");
    } else if (message.msg === "AddressesReleased") {
      const released = new Set(message.addresses);
      for (const address of released) {
        this.#attached.delete(address);
        this.#used.add(address);
        this.#enqueue(address, "vacant");
      }
      // Neither its route nor its veth announces a pod with a Calico-style interface name if route sync is off. After a
      // direct handover, that pod may already have connections.
      for (const address of message.reassigned) {
        if (this.#used.has(address) && !this.#stale.has(address) && !this.#attached.has(address))
          this.#stale.set(address, { sparesConnections: released.has(address) });
        this.#onOwned(address);
      }
    }
  }

  markStale(addresses: Iterable<string>): void {
    for (const address of addresses) {
      this.#stale.set(address, { sparesConnections: false });
      this.#used.add(address);
      this.#enqueue(address, "vacant");
    }
  }

  onAttached(addresses: Iterable<string>, { isNew }: { readonly isNew: boolean }): void {
    for (const address of addresses) {
      if (isNew && this.#mayInheritFlows(address)) this.#stale.set(address, { sparesConnections: false });
      // A packet to an address without an owner leaves an entry, through which the pod could answer past its policy.
      else if (isNew && !this.#host.endpoints.allowsUnknownPods) this.#onOwned(address);
      if (isNew) this.#attached.add(address);
      this.#sweeping.delete(address);
      this.#used.add(address);
    }
  }

  isBlocked(address: string): boolean {
    return this.#blocked.has(address);
  }

  /** Deletes the flows of the stale addresses that local workloads have. Call it before the rules change. */
  purge(context: ApplyContext): void {
    this.#blocked = new Set();
    if (this.#stale.size === 0) return;
    const taken = this.#localAddresses().intersection(this.#stale);
    // An address stays stale until its sweep. After that, `#used` knows whether it still has entries.
    for (const address of this.#stale.keys())
      if (!taken.has(address) && !this.#queued.has(address) && !this.#sweeping.has(address))
        this.#stale.delete(address);
    if (taken.size === 0) return;
    for (const address of taken) {
      this.#queued.delete(address);
      this.#sweeping.delete(address);
    }
    const error = this.#deleteFlows(taken);
    this.#attempts = error === undefined ? 0 : this.#attempts + 1;
    if (error !== undefined) context.fail("delete the conntrack entries of released addresses", error);
    if (error !== undefined && this.#attempts < MAX_ATTEMPTS) {
      this.#blocked = taken;
      return;
    }
    if (error !== undefined)
      context.log("warn", "Gave up deleting conntrack entries; the next workload may inherit them", {
        error: messageOf(error),
      });
    this.#attempts = 0;
    for (const address of taken) this.#stale.delete(address);
  }

  /** Starts a sweep if one is due. Call it after the rules are written, so that no packet recreates an entry under the old ones. */
  apply(context: ApplyContext): void {
    const { config, endpoints } = this.#host;
    // A pod that comes and goes unseen leaves flows only while unknown pods have a network.
    if (endpoints.allowsUnknownPods) this.#used.invalidate();
    else this.#used.startScan();
    if (this.#queued.size === 0) return;
    const intervalMs = SWEEP_INTERVAL_MS[config.TerminateDeniedConnections ? "withRevocation" : "withoutRevocation"];
    if (context.nowMs < this.#nextSweepAtMs) return context.requeueAt(this.#nextSweepAtMs);
    if (this.#background.isRunning) return context.requeueAt(context.nowMs + intervalMs);
    this.#nextSweepAtMs = context.nowMs + intervalMs;
    this.#background.start(this.#sweep(), () => {});
  }

  /** Sweeps at once, because the next dataplane will not hear of these addresses. */
  stop(): void {
    this.#used.invalidate();
    const hasApplied = this.#host.counters.applies > 0;
    for (const [address, state] of this.#sweeping) this.#enqueue(address, state);
    if (hasApplied && this.#queued.size > 0) Array.from(this.#sweep());
  }

  #enqueue(address: string, state: "vacant" | "owned"): void {
    if (this.#queued.size < MAX_QUEUED || this.#queued.has(address)) this.#queued.set(address, state);
  }

  #onOwned(address: string): void {
    this.#sweeping.delete(address);
    if (this.#host.config.TerminateDeniedConnections) this.#queued.delete(address);
    else this.#enqueue(address, "owned");
  }

  #mayInheritFlows(address: string): boolean {
    // While unknown pods have a network, a scan cannot tell an earlier owner's flows from the pod's own.
    const knowsOwners = this.#host.endpoints.allowsUnknownPods || this.#used.finishScan();
    return !knowsOwners || this.#used.has(address);
  }

  #localAddresses(): Set<string> {
    return new Set([...this.#host.endpoints.all()].flatMap(allAddressesOf));
  }

  /** Returns the error if an entry could not be deleted. */
  #deleteFlows(addresses: ReadonlySet<string>): unknown {
    const { counters, endpoints, kernel } = this.#host;
    // A pod that had a network before the agent knew it may have opened connections.
    const mayBeOwn = (flow: ConntrackFlow): boolean =>
      endpoints.allowsUnknownPods ||
      endsOf(flow).every((end) => !addresses.has(end) || this.#stale.get(end)?.sparesConnections);
    let error: unknown;
    counters.conntrackScans++;
    try {
      for (const part of kernel.conntrack.flowsOf(addresses))
        for (const entry of part)
          if (!isOpenConnection(entry.flow) || !mayBeOwn(entry.flow)) error = tryDelete(entry) ?? error;
    } catch (cause) {
      error = cause;
    }
    return error;
  }

  *#sweep(): Scan {
    const { config, counters, kernel, log } = this.#host;
    const addresses = this.#queued;
    this.#sweeping = addresses;
    this.#queued = new Map();
    for (const address of this.#localAddresses()) if (addresses.has(address)) addresses.set(address, "owned");
    const withFlows = new Set<string>();
    let error: unknown;
    counters.conntrackScans++;
    try {
      for (const part of kernel.conntrack.flowsOf([...addresses.keys()])) {
        const judges = !config.TerminateDeniedConnections && !config.EnforcementPaused && part.length > 0;
        const evaluator = judges ? new FlowEvaluator(this.#enforced.inputs()) : undefined;
        for (const entry of part) {
          const { flow } = entry;
          const isVacant = endsOf(flow).some((end) => addresses.get(end) === "vacant");
          const isUnwanted =
            (isVacant && !isOpenConnection(flow)) ||
            (!isPickedUp(flow) && evaluator?.evaluate(flow).verdict === "deny");
          if (isUnwanted) error = tryDelete(entry) ?? error;
          else for (const end of endsOf(flow)) withFlows.add(end);
        }
        yield;
      }
    } catch (cause) {
      error = cause;
    }
    if (error === undefined) {
      for (const [address, state] of addresses)
        if (state === "vacant" && !withFlows.has(address)) this.#used.delete(address);
    } else {
      log("warn", "Failed to delete the conntrack entries of released addresses; will retry", {
        error: messageOf(error),
      });
      for (const [address, state] of addresses) if (!this.#queued.has(address)) this.#enqueue(address, state);
      this.#host.requestPartialApply();
    }
    this.#sweeping = new Map();
    return true;
  }
}

/** Returns the addresses before source NAT and after destination NAT. */
function endsOf({ original, reply }: ConntrackFlow): readonly string[] {
  return [original.source, reply.source];
}

/** Deletes an entry, and returns the error if that fails, so that one entry cannot protect the rest. */
function tryDelete(entry: FlowEntry): unknown {
  try {
    entry.delete();
    return undefined;
  } catch (error) {
    return error;
  }
}
