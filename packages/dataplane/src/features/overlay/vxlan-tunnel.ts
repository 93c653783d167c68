import { messageOf, pushAll, setOrDelete } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import {
  hasErrno,
  type InterfaceAddress,
  isNotFound,
  type Neighbor,
  type OperationFailure,
  type RouteOperation,
} from "@bulrush/netlink";
import type { ToDataplane, VXLANTunnelEndpointUpdate } from "@bulrush/proto";
import type { DriftItem } from "../../api/drift-report.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { BackgroundScan } from "../../core/background-scan.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { deviceDrift } from "../../kernel/device-drift.ts";
import { isWorkloadInterface, VXLAN_DEVICE } from "../../kernel/interface-names.ts";
import type { Interface, Interfaces } from "../../kernel/interfaces.ts";
import type { Kernel, RouteAccess } from "../../kernel/kernel.ts";
import { LOOPBACK } from "../../kernel/uplinks.ts";
import type { TunnelFault, TunnelState } from "./tunnel-check.ts";
import type { Underlay } from "./underlay.ts";
import { planVxlanDevice, type VxlanDevice } from "./vxlan-device.ts";
import { planPeers, verifyPeers, type VxlanPeer } from "./vxlan-peers.ts";

/** Minimum interval between the resyncs that notifications cause. Our own writes are notified too. */
const RESYNC_INTERVAL_MS = 10_000;
/**
 * Reading the entries of 5,000 peers takes about 50 ms of CPU time, so the interval between their resyncs grows
 * with their number. Up to 500 peers are resynced together with the device. Each route refresh also resyncs them.
 */
const PEER_RESYNC_MS_PER_PEER = 20;
const RETRY_MS = 1000;

/**
 * Reconciles the VXLAN device of one IP family, with its neighbor and FDB entries.
 *
 *     unknown ──Encapsulation──> disabled: delete an existing device
 *                           └──> enabled: no local tunnel endpoint ──> same as disabled
 *                                         endpoint and parent device known ──> configure; resync after a notification
 */
export class VxlanTunnel implements Reconciler {
  readonly #family: Family;
  readonly #config: DataplaneConfig;
  readonly #underlay: Underlay;
  readonly #interfaces: Interfaces;
  readonly #peerScan: BackgroundScan;
  readonly #peers = new Map<string, VxlanPeer>();
  #localEndpoint: VxlanPeer | undefined;
  #enabled: boolean | undefined;
  #isDirty = true;
  /** Set from a notification about the device, or a refresh, until both the device and its entries are checked. */
  #needsCheck = false;
  #nextCheckMs = 0;
  #nextPeerCheckMs = 0;
  /** Set if the last scan did not find the peers' entries as they should be. */
  #doubtsPeers = false;
  #deviceFault: TunnelFault | undefined;

  constructor(family: Family, host: Host, underlay: Underlay) {
    const { config, interfaces } = host;
    this.#interfaces = interfaces;
    this.#peerScan = new BackgroundScan(host);
    this.#family = family;
    this.#config = config;
    this.#underlay = underlay;
    underlay.onChange.add(() => this.queueResync());
    interfaces.onChange.add((name) => {
      if (!isWorkloadInterface(name, config.InterfacePrefix)) this.#isDirty = true;
    });
  }

  get deviceName(): string {
    return VXLAN_DEVICE[this.#family];
  }

  /** True if VXLAN is enabled for this IP family. */
  get isEnabled(): boolean {
    return this.#enabled === true;
  }

  get localEndpoint(): VxlanPeer | undefined {
    return this.#localEndpoint;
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
      if (message.node === this.#config.FelixHostname) this.#localEndpoint = endpoint;
      else setOrDelete(this.#peers, message.node, endpoint);
      this.#isDirty = true;
    }
  }

  onInterfaceEvent(name: string): void {
    if (name === this.deviceName) this.#needsCheck = true;
  }

  onAddressEvent({ device }: InterfaceAddress): boolean {
    return this.#onDeviceEvent(device);
  }

  onNeighborEvent({ device }: Neighbor): boolean {
    return this.#onDeviceEvent(device);
  }

  /** Returns true if an apply must run to schedule the check. */
  #onDeviceEvent(index: number): boolean {
    if (this.#needsCheck || index !== this.#interfaces.get(this.deviceName)?.index) return false;
    this.#needsCheck = true;
    return true;
  }

  queueResync(): void {
    this.#isDirty = true;
  }

  refresh(): void {
    this.#needsCheck = true;
    this.#nextCheckMs = 0;
    this.#nextPeerCheckMs = 0;
  }

  /** Returns the interface that has this node's address and sends the encapsulated packets, if there is one. */
  parent(): Interface | undefined {
    const host = this.#localEndpoint?.host;
    return host === undefined ? undefined : this.#underlay.deviceWith(host);
  }

  state(): TunnelState | undefined {
    return this.isEnabled
      ? { type: "VXLAN", device: this.deviceName, family: this.#family, fault: this.#fault() }
      : undefined;
  }

  #fault(): TunnelFault | undefined {
    if (this.#localEndpoint === undefined) return { cause: "no-tunnel-address" };
    return this.parent() === undefined ? { cause: "no-parent", address: this.#localEndpoint.host } : this.#deviceFault;
  }

  apply(context: ApplyContext): void {
    if (this.#enabled === undefined || this.#config.RouteSyncDisabled) return;
    const isCheckDue = this.#needsCheck && context.nowMs >= this.#nextCheckMs;
    if (this.#isDirty || this.#doubtsPeers || isCheckDue) this.#sync(context);
    if (this.#enabled && (this.#needsCheck || this.#isDirty)) context.requeueAt(this.#nextCheckMs);
  }

  #sync(context: ApplyContext): void {
    const access = context.kernel.routes;
    this.#deviceFault = undefined;
    if (this.#isDirty || this.#doubtsPeers || context.nowMs >= this.#nextPeerCheckMs) {
      this.#needsCheck = false;
      this.#nextPeerCheckMs = context.nowMs + this.#peers.size * PEER_RESYNC_MS_PER_PEER;
      if (!this.#isDirty && !this.#doubtsPeers) this.#scanPeers(access);
    }
    const checksPeers = this.#isDirty || this.#doubtsPeers;
    this.#doubtsPeers = false;
    try {
      for (const operations of this.#planBatches(access, checksPeers)) {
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
    this.#nextCheckMs = context.nowMs + (context.hasFailed ? RETRY_MS : RESYNC_INTERVAL_MS);
  }

  #scanPeers(access: RouteAccess): void {
    const device = this.#interfaces.get(this.deviceName)?.index;
    const onDoubt = (): void => void (this.#doubtsPeers = true);
    if (device === undefined) onDoubt();
    else this.#peerScan.start(verifyPeers(access, this.#family, device, this.#peers.values()), onDoubt);
  }

  /** Returns the drift of the VXLAN device and its entries. Read-only. Throws if a netlink dump fails. */
  inspect({ routes: access }: Kernel): DriftItem[] {
    if (this.#enabled === undefined || this.#config.RouteSyncDisabled) return [];
    const items: DriftItem[] = [];
    for (const operations of this.#planBatches(access, true)) {
      pushAll(items, deviceDrift(this.deviceName, operations));
      // Stop at a batch that creates or deletes the VXLAN device. Later batches assume that it was applied.
      if (operations.some(({ kind }) => kind === "add-vxlan" || kind === "delete-link")) break;
    }
    return items;
  }

  /**
   * Yields batches of netlink operations. The caller must apply each batch before requesting the next. Without
   * `checksPeers`, the peers' entries are read only if the device changes, which can flush them.
   */
  *#planBatches(access: RouteAccess, checksPeers: boolean): Generator<readonly RouteOperation[]> {
    const find = () => access.link(this.deviceName);
    // Also delete the VXLAN device if this node has no tunnel endpoint. Its address may now belong to another node.
    if (!this.isEnabled || this.#localEndpoint === undefined) {
      if (find()?.kind === "vxlan") yield [{ kind: "delete-link", link: this.deviceName }];
      return;
    }
    const desired = this.#desiredDevice();
    if (desired === undefined) return;
    let plan = planVxlanDevice(desired, find(), access.addresses(), this.#family);
    yield plan.operations;
    if (!checksPeers && plan.operations.length === 0) return;
    if (plan.kind === "create") {
      plan = planVxlanDevice(desired, find(), access.addresses(), this.#family);
      if (plan.kind === "create")
        throw new Error("VXLAN device is missing or has unexpected attributes after creation");
      yield plan.operations;
    }
    const { index: device } = plan;
    const neighbors = access.neighbors({ family: this.#family, device });
    const forwarding = access.neighbors({ device, forwarding: true });
    yield planPeers(device, this.#peers.values(), neighbors, forwarding);
  }

  #desiredDevice(): VxlanDevice | undefined {
    const parent = this.parent();
    const local = this.#localEndpoint;
    if (local === undefined || parent === undefined) return undefined;
    const { VXLANPort, VXLANVNI } = this.#config;
    const { exceedsParent, mtu } = this.#underlay.tunnelMtu("VXLAN", this.#family);
    return {
      name: this.deviceName,
      mac: local.mac.toLowerCase(),
      mtu,
      vni: VXLANVNI,
      port: VXLANPort,
      local: local.host,
      ...(parent.name === LOOPBACK || exceedsParent ? {} : { parent: parent.index }),
      address: local.address,
    };
  }
}

function write(access: RouteAccess, operations: readonly RouteOperation[]): OperationFailure[] {
  if (operations.length === 0) return [];
  return access
    .apply(operations)
    .filter(({ error, operation }) => !(operation.kind === "delete-neighbor" && isNotFound(error)));
}

/**
 * Returns the VXLAN device fault that the failed operations indicate, if any. Failed neighbor entries are ignored,
 * because each affects only one remote node.
 */
function deviceFault(failures: readonly OperationFailure[]): TunnelFault | undefined {
  const failure = failures.find(({ operation }) => !("neighbor" in operation));
  if (failure === undefined) return undefined;
  if (failure.operation.kind === "add-vxlan" && hasErrno(failure.error, "EOPNOTSUPP"))
    return { cause: "no-kernel-support" };
  return { cause: "failed", error: failure.error.message };
}

/** Returns a node's VXLAN tunnel endpoint for one IP family, or `undefined` if any of its addresses is missing. */
function endpointOf(message: VXLANTunnelEndpointUpdate, family: Family): VxlanPeer | undefined {
  const endpoint =
    family === 4
      ? { address: message.ipv4_addr, mac: message.mac.toLowerCase(), host: message.parent_device_ip }
      : { address: message.ipv6_addr, mac: message.mac_v6.toLowerCase(), host: message.parent_device_ipv6 };
  return Object.values(endpoint).includes("") ? undefined : endpoint;
}
