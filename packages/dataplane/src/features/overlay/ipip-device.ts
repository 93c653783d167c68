import { pushAll } from "@bulrush/base";
import { areWithin } from "@bulrush/ip";
import { hasErrno, type InterfaceAddress, type Link, type RouteOperation } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import type { DriftItem } from "../../api/drift-report.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import { deviceDrift } from "../../kernel/device-drift.ts";
import { IPIP_DEVICE } from "../../kernel/interface-names.ts";
import type { Interfaces } from "../../kernel/interfaces.ts";
import type { Kernel, RouteAccess } from "../../kernel/kernel.ts";
import { planLink } from "../../kernel/plan-device.ts";
import { isOwnIpipAddress } from "../policy/render/tunnel-rules.ts";
import type { TunnelFault, TunnelState } from "./tunnel-check.ts";
import type { Underlay } from "./underlay.ts";

/** Minimum interval between the resyncs that notifications cause. Our own writes are notified too. */
const RESYNC_INTERVAL_MS = 10_000;

/** Errors from link creation that mean the kernel does not support IPIP. */
const UNSUPPORTED_ERRNOS = ["EOPNOTSUPP", "ENOENT"] as const;

const FOREIGN_ADDRESS = `Removing an address in no IP pool from ${IPIP_DEVICE}; put a load balancer's address on lo instead`;

/**
 * Reconciles the IPIP device's link state, MTU and tunnel address, whether Bulrush or BIRD programs the routes.
 *
 *     unknown ──Encapsulation──> disabled: remove former tunnel addresses from an existing device
 *                           └──> enabled: create and configure the device; resync after a notification
 */
export class IpipDevice implements Reconciler {
  readonly #config: DataplaneConfig;
  readonly #interfaces: Interfaces;
  readonly #underlay: Underlay;
  /** This node's IPIP tunnel addresses, as CIDRs. There is more than one only while the address is changing. */
  readonly #addresses = new Set<string>();
  /** Every tunnel address that this node has had since the agent started. Its pool may be gone. */
  readonly #knownAddresses = new Set<string>();
  /** The CIDR of each IP pool, by ID. */
  readonly #pools = new Map<string, string>();
  #enabled: boolean | undefined;
  #wasEnabled = false;
  #isDirty = true;
  /** A resync is pending. If the desired state is unchanged, any difference that the resync finds is drift. */
  #isResyncDue = false;
  /** Set from a notification about the device until the next resync, and while the kernel lacks IPIP. */
  #needsCheck = false;
  #nextCheckMs = 0;
  #isUnsupported = false;
  #error: string | undefined;

  constructor(config: DataplaneConfig, interfaces: Interfaces, underlay: Underlay) {
    this.#config = config;
    this.#interfaces = interfaces;
    this.#underlay = underlay;
    interfaces.onChange.add((name) => {
      if (name === IPIP_DEVICE) this.#isResyncDue = true;
    });
    underlay.onChange.add(() => {
      this.#isDirty = true;
    });
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "Encapsulation") {
      this.#isDirty ||= message.ipip_enabled !== this.#enabled;
      this.#enabled = message.ipip_enabled;
      this.#wasEnabled ||= message.ipip_enabled;
    } else if (message.msg === "IPAMPoolUpdate") this.#pools.set(message.id, message.pool.cidr);
    else if (message.msg === "IPAMPoolRemove") this.#pools.delete(message.id);
    else if (message.msg === "RouteUpdate") {
      const isOwn = isOwnIpipAddress(message);
      if (isOwn === this.#addresses.has(message.dst)) return;
      if (isOwn) this.#addresses.add(message.dst);
      else this.#addresses.delete(message.dst);
      this.#knownAddresses.add(message.dst);
      this.#isDirty = true;
    } else if (message.msg === "RouteRemove") this.#isDirty = this.#addresses.delete(message.dst) || this.#isDirty;
  }

  state(): TunnelState | undefined {
    return this.#enabled === true ? { type: "IPIP", device: IPIP_DEVICE, family: 4, fault: this.#fault() } : undefined;
  }

  #fault(): TunnelFault | undefined {
    if (this.#isUnsupported) return { cause: "no-kernel-support" };
    if (this.#error !== undefined) return { cause: "failed", error: this.#error };
    return this.#addresses.size === 0 ? { cause: "no-tunnel-address" } : undefined;
  }

  onInterfaceEvent(name: string): void {
    if (name === IPIP_DEVICE) this.#needsCheck = true;
  }

  onAddressEvent({ device }: InterfaceAddress): boolean {
    if (device !== this.#interfaces.get(IPIP_DEVICE)?.index) return false;
    this.#needsCheck = true;
    return true;
  }

  queueResync(): void {
    this.#isResyncDue = true;
  }

  apply(context: ApplyContext): void {
    if (this.#enabled === undefined || this.#config.RouteSyncDisabled) return;
    const isCheckDue = this.#enabled && this.#needsCheck && context.nowMs >= this.#nextCheckMs;
    if (this.#isDirty || this.#isResyncDue || isCheckDue) this.#sync(context);
    if (this.#enabled && this.#needsCheck) context.requeueAt(this.#nextCheckMs);
  }

  #sync(context: ApplyContext): void {
    const access = context.kernel.routes;
    const written: RouteOperation[] = [];
    let isUnsupported = false;
    try {
      for (const operations of this.#planBatches(access)) {
        pushAll(written, operations);
        for (const { error, operation } of access.apply(operations))
          if (operation.kind === "add-link" && hasErrno(error, ...UNSUPPORTED_ERRNOS)) isUnsupported = true;
          // Adding the device loads the ipip module, which creates the device itself and makes the request fail.
          else if (operation.kind !== "add-link" || !hasErrno(error, "EEXIST"))
            context.fail(`configure ${IPIP_DEVICE}`, error);
      }
    } catch (error) {
      context.fail(`configure ${IPIP_DEVICE}`, error);
    }
    for (const operation of written)
      if (operation.kind === "delete-address" && this.#isForeign(operation.address.address))
        context.log("warn", FOREIGN_ADDRESS, { address: operation.address.address });
    if (!this.#isDirty && !isUnsupported && !this.#isUnsupported) context.repaired(deviceDrift(IPIP_DEVICE, written));
    this.#isResyncDue = false;
    this.#needsCheck = isUnsupported;
    this.#isDirty = context.hasFailed;
    this.#isUnsupported = isUnsupported;
    this.#error = context.failures[0]?.cause;
    this.#nextCheckMs = context.nowMs + RESYNC_INTERVAL_MS;
  }

  inspect({ routes: access }: Kernel): readonly DriftItem[] {
    if (this.#enabled === undefined || this.#config.RouteSyncDisabled || this.#isUnsupported) return [];
    // Inspect only the first batch of operations, because later batches assume that it was applied.
    for (const operations of this.#planBatches(access)) return deviceDrift(IPIP_DEVICE, operations);
    return [];
  }

  #isForeign(cidr: string): boolean {
    return !this.#knownAddresses.has(cidr) && !areWithin([cidr], [...this.#pools.values()]);
  }

  /**
   * Without IPIP, the device may be another program's, such as a load balancer's with direct server return. With IPIP,
   * the kernel could choose any of its addresses as the source of the node's traffic to remote pods.
   */
  #owns(cidr: string): boolean {
    if (cidr.includes(":")) return false;
    return this.#wasEnabled || areWithin([cidr], [...this.#pools.values()]);
  }

  /** Yields batches of netlink operations. The caller must apply each batch before requesting the next. */
  *#planBatches(access: RouteAccess): Generator<readonly RouteOperation[]> {
    const find = (): Link | undefined => access.link(IPIP_DEVICE);
    const { mtu } = this.#underlay.tunnelMtu("IPIP", 4);
    let link = find();
    if (link === undefined && this.#enabled === true) {
      yield [{ kind: "add-link", plain: { name: IPIP_DEVICE, kind: "ipip", mtu, up: true } }];
      link = find();
    }
    if (link === undefined) return;
    const operations = this.#enabled === true ? planLink(link, mtu) : [];
    const desired = new Set(this.#enabled === true ? this.#addresses : []);
    const stale: RouteOperation[] = [];
    for (const existing of access.addresses())
      if (existing.device === link.index && this.#owns(existing.address) && !desired.delete(existing.address))
        stale.push({ kind: "delete-address", address: existing });
    for (const address of desired)
      operations.push({ kind: "replace-address", address: { device: link.index, address } });
    // Delete stale addresses last: the kernel drops a device's routes when its last address is removed.
    pushAll(operations, stale);
    if (operations.length > 0) yield operations;
  }
}
