import { messageOf } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import { hasErrno, isNotFound, type OperationFailure, type RouteOperation } from "@bulrush/netlink";
import type { ToDataplane, VXLANTunnelEndpointUpdate } from "@bulrush/proto";
import type { DriftItem } from "../../api/drift-report.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import { deviceDrift } from "../../kernel/device-drift.ts";
import { isWorkloadInterface, VXLAN_DEVICE } from "../../kernel/interface-names.ts";
import type { Interface, Interfaces } from "../../kernel/interfaces.ts";
import type { Kernel, RouteAccess } from "../../kernel/kernel.ts";
import { hostMtu, tunnelMtu } from "./host-mtu.ts";
import type { TunnelFault, TunnelState } from "./tunnel-check.ts";
import { deletion, planVxlanDevice, type VxlanDevice } from "./vxlan-device.ts";
import { planPeers, type VxlanPeer } from "./vxlan-peers.ts";

/** Hosts that are routed to by several links have their address there. */
export const LOOPBACK = "lo";

/** The device and its entries are looked at this often, and so soon after a failure. */
const CHECK_MS = 10_000;
const RETRY_MS = 1000;

/**
 * The VXLAN device of one family with its neighbours and forwarding entries.
 *
 *     unknown ──Encapsulation──> off: a device that is there is deleted
 *                           └──> on: no own end ──> as when off
 *                                    own end and parent device known ──> device, address, entries; looked at every 10 s
 */
export class VxlanTunnel implements Reconciler {
  readonly #family: Family;
  readonly #config: DataplaneConfig;
  readonly #interfaces: Interfaces;
  readonly #peers = new Map<string, VxlanPeer>();
  #own: VxlanPeer | undefined;
  #enabled: boolean | undefined;
  #isDirty = true;
  #nextCheckMs = 0;
  #deviceFault: TunnelFault | undefined;

  constructor(family: Family, config: DataplaneConfig, interfaces: Interfaces) {
    this.#family = family;
    this.#config = config;
    this.#interfaces = interfaces;
    interfaces.onChange.add((name) => {
      if (!isWorkloadInterface(name, config.InterfacePrefix)) this.#isDirty = true;
    });
  }

  get deviceName(): string {
    return VXLAN_DEVICE[this.#family];
  }

  /** True when the pools ask for it. */
  get isOn(): boolean {
    return this.#enabled === true;
  }

  get own(): VxlanPeer | undefined {
    return this.#own;
  }

  peer(node: string): VxlanPeer | undefined {
    return this.#peers.get(node);
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "Encapsulation") {
      this.#enabled = this.#family === 4 ? message.vxlan_enabled : message.vxlan_enabled_v6;
      this.#isDirty = true;
    } else if (message.msg === "VXLANTunnelEndpointUpdate" || message.msg === "VXLANTunnelEndpointRemove") {
      const endpoint = message.msg === "VXLANTunnelEndpointUpdate" ? endpointOf(message, this.#family) : undefined;
      if (message.node === this.#config.FelixHostname) this.#own = endpoint;
      else if (endpoint === undefined) this.#peers.delete(message.node);
      else this.#peers.set(message.node, endpoint);
      this.#isDirty = true;
    }
  }

  queueResync(): void {
    this.#isDirty = true;
  }

  /** The interface that has this host's end: outer packets leave by it. `undefined` while none has it. */
  parent(): Interface | undefined {
    const host = this.#own?.host;
    if (host === undefined) return undefined;
    for (const known of this.#interfaces.all())
      if (known.name !== this.deviceName && known.addresses.has(host)) return known;
    return undefined;
  }

  state(): TunnelState | undefined {
    return this.isOn
      ? { type: "VXLAN", device: this.deviceName, family: this.#family, fault: this.#fault() }
      : undefined;
  }

  #fault(): TunnelFault | undefined {
    if (this.#own === undefined) return { cause: "no-tunnel-address" };
    return this.parent() === undefined ? { cause: "no-parent", address: this.#own.host } : this.#deviceFault;
  }

  apply(context: ApplyContext): void {
    if (this.#enabled === undefined || this.#config.RouteSyncDisabled) return;
    if (this.#isDirty || context.nowMs >= this.#nextCheckMs) this.#sync(context);
    if (this.#enabled) context.requeueAt(this.#nextCheckMs);
  }

  #sync(context: ApplyContext): void {
    const access = context.kernel.routes;
    this.#deviceFault = undefined;
    try {
      for (const operations of this.#rounds(access)) {
        context.counters.routeWrites += operations.length;
        if (!this.#isDirty) context.repaired(deviceDrift(this.deviceName, operations));
        const rejected = write(access, operations);
        for (const { error } of rejected) context.fail(`configure ${this.deviceName}`, error);
        this.#deviceFault ??= deviceFault(rejected);
      }
    } catch (error) {
      context.fail(`configure ${this.deviceName}`, error);
      this.#deviceFault ??= { cause: "failed", error: messageOf(error) };
    }
    this.#isDirty = context.hasFailed;
    this.#nextCheckMs = context.nowMs + (context.hasFailed ? RETRY_MS : CHECK_MS);
  }

  /** What is other than meant at the moment. Writes nothing; throws when a listing fails. */
  inspect({ routes: access }: Kernel): DriftItem[] {
    if (this.#enabled === undefined || this.#config.RouteSyncDisabled) return [];
    const items: DriftItem[] = [];
    for (const operations of this.#rounds(access)) {
      items.push(...deviceDrift(this.deviceName, operations));
      // The next round is about what this one would have made.
      if (operations.some(({ kind }) => kind === "add-vxlan" || kind === "delete-link")) break;
    }
    return items;
  }

  /** What is to be written, each round worked out when the one before is done. */
  *#rounds(access: RouteAccess): Generator<readonly RouteOperation[]> {
    const find = () => access.links().find(({ name }) => name === this.deviceName);
    // Without an end of its own the address on a device that is left may be another host's by now.
    if (!this.isOn || this.#own === undefined) {
      if (find()?.kind === "vxlan") yield [deletion(this.deviceName)];
      return;
    }
    const wanted = this.#device();
    if (wanted === undefined) return;
    let plan = planVxlanDevice(wanted, find(), access.addresses(), this.#family);
    yield plan.operations;
    if (plan.kind === "make") {
      plan = planVxlanDevice(wanted, find(), access.addresses(), this.#family);
      if (plan.kind === "make") throw new Error("The kernel made it other than asked for");
      yield plan.operations;
    }
    const { index: device } = plan;
    const neighbours = access.neighbours({ family: this.#family, device });
    const forwarding = access.neighbours({ device, forwarding: true });
    yield planPeers(device, this.#peers.values(), neighbours, forwarding);
  }

  #device(): VxlanDevice | undefined {
    const parent = this.parent();
    const own = this.#own;
    if (own === undefined || parent === undefined) return undefined;
    const { MTUIfacePattern, VXLANPort, VXLANVNI } = this.#config;
    return {
      name: this.deviceName,
      mac: own.mac.toLowerCase(),
      mtu: tunnelMtu("vxlan", this.#family, this.#config, hostMtu(this.#interfaces, MTUIfacePattern)),
      vni: VXLANVNI,
      port: VXLANPort,
      local: own.host,
      ...(parent.name === LOOPBACK ? {} : { parent: parent.index }),
      address: own.address,
    };
  }
}

function write(access: RouteAccess, operations: readonly RouteOperation[]): OperationFailure[] {
  if (operations.length === 0) return [];
  return access
    .apply(operations)
    .filter(({ error, operation }) => !(operation.kind === "delete-neighbour" && isNotFound(error)));
}

/** A failed neighbor entry affects one remote node, not the device. */
function deviceFault(failures: readonly OperationFailure[]): TunnelFault | undefined {
  const failure = failures.find(({ operation }) => !("neighbour" in operation));
  if (failure === undefined) return undefined;
  if (failure.operation.kind === "add-vxlan" && hasErrno(failure.error, "EOPNOTSUPP"))
    return { cause: "no-kernel-support" };
  return { cause: "failed", error: failure.error.message };
}

/** Returns `undefined` if the node has no complete tunnel endpoint in this family. */
function endpointOf(message: VXLANTunnelEndpointUpdate, family: Family): VxlanPeer | undefined {
  const endpoint =
    family === 4
      ? { address: message.ipv4_addr, mac: message.mac.toLowerCase(), host: message.parent_device_ip }
      : { address: message.ipv6_addr, mac: message.mac_v6.toLowerCase(), host: message.parent_device_ipv6 };
  return Object.values(endpoint).includes("") ? undefined : endpoint;
}
