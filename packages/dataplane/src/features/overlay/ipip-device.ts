import { hasErrno, type Link, type RouteOperation } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import type { DriftItem } from "../../api/drift-report.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import { deviceDrift } from "../../kernel/device-drift.ts";
import { IPIP_DEVICE } from "../../kernel/interface-names.ts";
import type { Interfaces } from "../../kernel/interfaces.ts";
import type { Kernel, RouteAccess } from "../../kernel/kernel.ts";
import { isOwnIpipAddress } from "../policy/render/tunnel-rules.ts";
import { hostMtu, tunnelMtu } from "./host-mtu.ts";
import type { TunnelFault, TunnelState } from "./tunnel-check.ts";

/** The device is looked at this often. */
const CHECK_MS = 10_000;

/** The kernel has no such device. */
const NOT_THERE = ["EOPNOTSUPP", "ENOENT"] as const;

/**
 * The device of IP in IP: up, with the MTU that is left, and this host's address in the tunnel, whoever writes the routes.
 *
 *     unknown ──Encapsulation──> off: addresses of a device that is there are taken away, once
 *                           └──> on: made where it is missing, MTU, up, its one address; looked at every 10 s
 */
export class IpipDevice implements Reconciler {
  readonly #config: DataplaneConfig;
  readonly #interfaces: Interfaces;
  /** This host's networks in the tunnel, as the graph tells them: one, but for the moment of a change. */
  readonly #addresses = new Set<string>();
  #enabled: boolean | undefined;
  #isDirty = true;
  /** To be looked at, though nothing else is wanted: what is found then is somebody else's doing. */
  #isDue = false;
  #nextCheckMs = 0;
  #isMissing = false;
  #error: string | undefined;

  constructor(config: DataplaneConfig, interfaces: Interfaces) {
    this.#config = config;
    this.#interfaces = interfaces;
    interfaces.onChange.add((name) => {
      if (name === IPIP_DEVICE) this.#isDue = true;
      else if (config.MTUIfacePattern.test(name)) this.#isDirty = true;
    });
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "Encapsulation") {
      this.#isDirty ||= message.ipip_enabled !== this.#enabled;
      this.#enabled = message.ipip_enabled;
    } else if (message.msg === "RouteUpdate") {
      const isOwn = isOwnIpipAddress(message);
      if (isOwn === this.#addresses.has(message.dst)) return;
      if (isOwn) this.#addresses.add(message.dst);
      else this.#addresses.delete(message.dst);
      this.#isDirty = true;
    } else if (message.msg === "RouteRemove") this.#isDirty = this.#addresses.delete(message.dst) || this.#isDirty;
  }

  state(): TunnelState | undefined {
    return this.#enabled === true ? { type: "IPIP", device: IPIP_DEVICE, family: 4, fault: this.#fault() } : undefined;
  }

  #fault(): TunnelFault | undefined {
    if (this.#isMissing) return { cause: "no-kernel-support" };
    if (this.#error !== undefined) return { cause: "failed", error: this.#error };
    return this.#addresses.size === 0 ? { cause: "no-tunnel-address" } : undefined;
  }

  queueResync(): void {
    this.#isDue = true;
  }

  apply(context: ApplyContext): void {
    if (this.#enabled === undefined || this.#config.RouteSyncDisabled) return;
    if (this.#isDirty || this.#isDue || (this.#enabled && context.nowMs >= this.#nextCheckMs)) this.#sync(context);
    if (this.#enabled) context.requeueAt(this.#nextCheckMs);
  }

  #sync(context: ApplyContext): void {
    const access = context.kernel.routes;
    const written: RouteOperation[] = [];
    let isMissing = false;
    try {
      for (const operations of this.#rounds(access)) {
        written.push(...operations);
        for (const { error, operation } of access.apply(operations))
          if (operation.kind === "add-link" && hasErrno(error, ...NOT_THERE)) isMissing = true;
          else context.fail(`configure ${IPIP_DEVICE}`, error);
      }
    } catch (error) {
      context.fail(`configure ${IPIP_DEVICE}`, error);
    }
    if (!this.#isDirty && !isMissing && !this.#isMissing) context.repaired(deviceDrift(IPIP_DEVICE, written));
    this.#isDue = false;
    this.#isDirty = context.hasFailed;
    this.#isMissing = isMissing;
    this.#error = context.failures[0]?.cause;
    this.#nextCheckMs = context.nowMs + CHECK_MS;
  }

  inspect({ routes: access }: Kernel): readonly DriftItem[] {
    if (this.#enabled === undefined || this.#config.RouteSyncDisabled || this.#isMissing) return [];
    // Only the first round: the next is about what this one would have made.
    for (const operations of this.#rounds(access)) return deviceDrift(IPIP_DEVICE, operations);
    return [];
  }

  /** What is to be written, each round worked out when the one before is done. */
  *#rounds(access: RouteAccess): Generator<readonly RouteOperation[]> {
    const find = (): Link | undefined => access.links().find(({ name }) => name === IPIP_DEVICE);
    const mtu = tunnelMtu("ipip", 4, this.#config, hostMtu(this.#interfaces, this.#config.MTUIfacePattern));
    let link = find();
    if (link === undefined && this.#enabled === true) {
      yield [{ kind: "add-link", plain: { name: IPIP_DEVICE, kind: "ipip", mtu, up: true } }];
      link = find();
    }
    if (link === undefined) return;
    const operations: RouteOperation[] = [];
    if (this.#enabled === true && (link.mtu !== mtu || !link.up))
      operations.push({ kind: "change-link", link: link.index, change: { mtu, up: true } });
    const wanted = new Set(this.#enabled === true ? this.#addresses : []);
    const stale: RouteOperation[] = [];
    for (const known of access.addresses())
      if (known.device === link.index && !known.address.includes(":") && !wanted.delete(known.address))
        stale.push({ kind: "delete-address", address: known });
    for (const address of wanted)
      operations.push({ kind: "replace-address", address: { device: link.index, address } });
    // Last: with the last address of a device, the kernel drops all of its routes.
    operations.push(...stale);
    if (operations.length > 0) yield operations;
  }
}
