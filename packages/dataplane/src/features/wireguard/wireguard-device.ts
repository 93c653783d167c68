import { messageOf, pushAll } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import {
  hasErrno,
  isNotFound,
  type Link,
  type Route,
  type RouteOperation,
  type RoutingRule,
  type WireguardChange,
  type WireguardConnection,
} from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import type { DriftItem } from "../../api/drift-report.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import type { Interfaces } from "../../kernel/interfaces.ts";
import type { Kernel, RouteAccess, WireguardAccess } from "../../kernel/kernel.ts";
import { planAddresses, planLink } from "../../kernel/plan-device.ts";
import type { TunnelFault, TunnelState } from "../overlay/tunnel-check.ts";
import type { Underlay } from "../overlay/underlay.ts";
import {
  hasPrivateKey,
  isWireguardRoute,
  isSameRule,
  isTunnelRoute,
  isTunnelRule,
  wireguardRule,
  planDevice,
  planLeftovers,
  planRoutes,
  planRules,
  type WireguardSettings,
} from "./plan-wireguard.ts";
import { planThreading, type ThreadingPlan } from "./threading.ts";
import { wireguardDrift } from "./wireguard-drift.ts";
import { WireguardHosts } from "./wireguard-hosts.ts";

/** Interval between resyncs of the WireGuard device. */
const RESYNC_INTERVAL_MS = 10_000;
const RETRY_MS = 1000;

/** Errors from link creation that mean the kernel does not support WireGuard. */
const UNSUPPORTED_ERRNOS = ["EOPNOTSUPP", "ENOENT"] as const;

/**
 * Reconciles the WireGuard device of one IP family, with its peers, routing table and routing rule.
 *
 *     disabled ──> delete the rule, routes and device; withdraw the public key from the datastore
 *     enabled  ──> create the device ──> generate a key if missing; set port, mark and peers
 *                    ──> set threaded NAPI once there is a peer ──> set the address
 *                    ──> routes: device routes for encrypted destinations, throw routes for the rest
 *                    ──> rule, last: packets without WireGuard's mark use the WireGuard table
 *
 * The private key is stored only in the kernel, so a recreated device gets a new key. Traffic is encrypted once the
 * public key is in the datastore. An enabled device is resynced every 10 s; when disabled, checks stop once nothing is
 * left to delete. At startup, tables and devices from a previous configuration are removed.
 */
export class WireguardDeviceManager implements Reconciler {
  readonly #family: Family;
  readonly #config: DataplaneConfig;
  readonly #underlay: Underlay;
  readonly #hosts: WireguardHosts;
  /** The UDP endpoint last programmed for each WireGuard peer, by public key. */
  readonly #endpoints = new Map<string, string>();
  #connection: WireguardConnection | undefined;
  #isDirty = true;
  /** A resync is pending. If the desired state is unchanged, any difference that the resync finds is drift. */
  #isResyncDue = false;
  #nextCheckMs = 0;
  #isUnsupported = false;
  /** Why the WireGuard device or its routing rule could not be set up. A failed route to one peer does not count. */
  #error: string | undefined;
  /** The last threaded NAPI error that was logged, or "" if there is none. */
  #threadingError = "";
  /** True once the rules, routes and devices of a previous configuration have been removed. */
  #leftoversRemoved = false;
  /** True if WireGuard is disabled and fully removed, so no further resyncs are needed. */
  #isClean = false;
  /** This host's WireGuard public key: "" if it has none, undefined if not yet known. */
  #publicKey: string | undefined;
  /**
   * The WireGuard public keys that the device and the datastore had when the last status update was sent. Used to
   * suppress duplicate status updates.
   */
  #reportedKeys = "";

  constructor(family: Family, config: DataplaneConfig, interfaces: Interfaces, underlay: Underlay) {
    this.#family = family;
    this.#config = config;
    this.#underlay = underlay;
    this.#hosts = new WireguardHosts({
      family,
      hostname: config.FelixHostname,
      port: config.wireguardPort[family],
    });
    interfaces.onChange.add((name) => {
      if (name === this.#name) this.#isResyncDue = true;
    });
    underlay.onChange.add(() => {
      this.#isDirty = true;
    });
  }

  get #name(): string {
    return this.#config.wireguardDevice[this.#family];
  }

  get #isEnabled(): boolean {
    return this.#config.wireguard[this.#family] && this.#config.FelixHostname !== "";
  }

  onUpdate(message: ToDataplane): void {
    // When WireGuard is disabled, only this host's published key matters, because it must be withdrawn.
    if (this.#isEnabled || ("hostname" in message && message.hostname === this.#config.FelixHostname))
      this.#hosts.onUpdate(message);
  }

  state(): TunnelState | undefined {
    return this.#isEnabled
      ? { type: "WireGuard", device: this.#name, family: this.#family, fault: this.#fault() }
      : undefined;
  }

  #fault(): TunnelFault | undefined {
    if (this.#isUnsupported) return { cause: "no-kernel-support" };
    if (this.#error !== undefined) return { cause: "failed", error: this.#error };
    return this.#hosts.publishedKey === this.#publicKey ? undefined : { cause: "key-not-published" };
  }

  queueResync(): void {
    this.#isResyncDue = true;
  }

  stop(): void {
    this.#connection?.close();
    this.#connection = undefined;
  }

  apply(context: ApplyContext): void {
    if (this.#config.RouteSyncDisabled) return;
    if (this.#hosts.takeStale()) this.#isDirty = true;
    const isDue = this.#isDirty || this.#isResyncDue || (this.#isEnabled && context.nowMs >= this.#nextCheckMs);
    if (isDue && !this.#isClean) this.#sync(context);
    this.#publishKey(context);
    if (this.#isEnabled) context.requeueAt(this.#nextCheckMs);
  }

  #sync(context: ApplyContext): void {
    const sync: SyncState = {
      context,
      access: context.kernel.routes,
      operations: [],
      changes: [],
      isThreadingChanged: false,
      isUnsupported: false,
      isRouted: false,
    };
    try {
      this.#clearLeftovers(sync);
      if (this.#isEnabled) this.#bringUp(sync);
      else this.#tearDown(sync);
    } catch (error) {
      context.fail(`configure ${this.#name}`, error);
    }
    if (!this.#isDirty && !sync.isUnsupported && !this.#isUnsupported)
      context.repaired(wireguardDrift(this.#name, sync));
    this.#isResyncDue = false;
    this.#isDirty = context.hasFailed;
    this.#isClean = !this.#isEnabled && !context.hasFailed && sync.operations.length === 0;
    this.#isUnsupported = sync.isUnsupported;
    this.#error = sync.isRouted ? undefined : context.failures[0]?.cause;
    this.#nextCheckMs = context.nowMs + (context.hasFailed ? RETRY_MS : RESYNC_INTERVAL_MS);
  }

  inspect({ routes: access, virtualDevices, wireguard }: Kernel): readonly DriftItem[] {
    const isActive =
      this.#isEnabled && !this.#config.RouteSyncDisabled && !this.#isUnsupported && this.#publicKey !== undefined;
    if (!isActive) return [];
    const name = this.#name;
    const link = access.link(this.#name);
    if (link === undefined) return [{ kind: "device", name, state: "missing", detail: "" }];
    const device = this.#open(wireguard)?.device(name);
    if (device === undefined)
      return [{ kind: "device", name, state: "changed", detail: "wrong device type or parameters" }];
    const family = this.#family;
    const desiredRule = this.#desiredRule();
    const { table } = desiredRule;
    const hasKey = hasPrivateKey(device);
    const plan = this.#hosts.plan(hasKey ? (device.publicKey ?? "") : "");
    const difference = planDevice(device, this.#settings, plan.hosts, this.#endpoints);
    const operations = [
      ...planLink(link, this.#mtu),
      ...planAddresses(link.index, this.#hosts.ownAddress, access.addresses(), family),
      ...planRoutes(table, link.index, plan, access.routes({ family, table }), family),
      ...planRules(desiredRule, table, rulesOf(access, family)),
    ];
    const changes = [...(hasKey ? [] : [{ name, privateKey: "" }]), ...(difference === undefined ? [] : [difference])];
    const isThreadingChanged = this.#planThreading(plan.hosts.length > 0, virtualDevices).kind === "write";
    return wireguardDrift(name, { operations, changes, isThreadingChanged });
  }

  #bringUp(sync: SyncState): void {
    const mtu = this.#mtu;
    this.#checkTableIsFree(sync.access);
    const link = sync.access.link(this.#name) ?? this.#createDevice(sync, mtu);
    const connection = link === undefined ? undefined : this.#open(sync.context.kernel.wireguard);
    if (link === undefined || connection === undefined) {
      sync.isUnsupported = !sync.context.hasFailed;
      this.#publicKey = "";
      // Without a WireGuard device, withdraw this node's public key and the WireGuard routes. Peers would otherwise
      // keep sending encrypted traffic that this node cannot receive.
      this.#clearRouting(sync);
      return;
    }
    if (link.kind !== "wireguard") throw new Error(`Interface ${this.#name} exists but is not a WireGuard device`);
    write(sync, planLink(link, mtu));
    this.#setDevice(sync, connection);
    write(sync, planAddresses(link.index, this.#hosts.ownAddress, sync.access.addresses(), this.#family));
    this.#setRouting(sync, link.index);
  }

  /** Throws if another program uses the table, because the new rule would send all traffic to that program's routes. */
  #checkTableIsFree(access: RouteAccess): void {
    const family = this.#family;
    const table = this.#config.wireguardTables[family];
    const rules = rulesOf(access, family).filter((rule) => rule.table === table);
    // Once the rule exists, encryption continues whatever is added to the table.
    if (rules.some(isTunnelRule)) return;
    const device = access.link(this.#name)?.index;
    if (rules.length === 0 && access.routes({ family, table }).every((route) => isTunnelRoute(route, device))) return;
    this.#publicKey = "";
    throw new Error(`Another program uses routing table ${table}; set RouteTableRanges to unused tables`);
  }

  get #mtu(): number {
    return this.#underlay.tunnelMtu("WireGuard", this.#family).mtu;
  }

  get #settings(): WireguardSettings {
    return {
      port: this.#config.wireguardPort[this.#family],
      mark: this.#config.wireguardMark,
      keepaliveSeconds: this.#config.wireguardKeepaliveSeconds,
    };
  }

  /** Creates the WireGuard device and clears the cached peer endpoints. Returns undefined without kernel support. */
  #createDevice(sync: SyncState, mtu: number): Link | undefined {
    this.#endpoints.clear();
    const operation: RouteOperation = {
      kind: "add-link",
      plain: { name: this.#name, kind: "wireguard", mtu, up: true },
    };
    const [failure] = sync.access.apply([operation]);
    sync.operations.push(operation);
    if (failure !== undefined && !hasErrno(failure.error, ...UNSUPPORTED_ERRNOS)) throw failure.error;
    return sync.access.link(this.#name);
  }

  #open(wireguard: WireguardAccess | undefined): WireguardConnection | undefined {
    this.#connection ??= wireguard?.open();
    return this.#connection;
  }

  #setDevice(sync: SyncState, connection: WireguardConnection): void {
    let device = connection.device(this.#name);
    if (device === undefined) throw new Error("WireGuard device was deleted while it was being configured");
    if (!hasPrivateKey(device)) {
      const privateKey = sync.context.kernel.wireguard?.newKey();
      if (privateKey === undefined) throw new Error("Cannot generate a WireGuard private key");
      applyChange(sync, connection, { name: this.#name, privateKey });
      device = connection.device(this.#name) ?? device;
    }
    this.#publicKey = device.publicKey ?? "";
    const { hosts } = this.#hosts.plan(this.#publicKey);
    const difference = planDevice(device, this.#settings, hosts, this.#endpoints);
    if (difference !== undefined) applyChange(sync, connection, difference);
    this.#endpoints.clear();
    for (const { endpoint, publicKey } of hosts) this.#endpoints.set(publicKey, endpoint);
    this.#setThreading(sync, hosts.length > 0);
  }

  #planThreading(hasPeers: boolean, settings: Kernel["virtualDevices"]): ThreadingPlan {
    return planThreading(this.#name, this.#config.WireguardThreadingEnabled, hasPeers, settings);
  }

  /** Applies the threaded NAPI setting. A failure only logs a warning, once, because WireGuard works without it. */
  #setThreading(sync: SyncState, hasPeers: boolean): void {
    const { virtualDevices } = sync.context.kernel;
    const plan = this.#planThreading(hasPeers, virtualDevices);
    let reason = plan.kind === "unavailable" ? plan.reason : "";
    if (plan.kind === "write")
      try {
        virtualDevices?.write(plan.path, plan.value);
        sync.isThreadingChanged = true;
      } catch (error) {
        reason = messageOf(error);
      }
    if (reason !== "" && reason !== this.#threadingError)
      sync.context.log("warn", "Failed to apply WireguardThreadingEnabled", { device: this.#name, error: reason });
    this.#threadingError = reason;
  }

  /** Programs the WireGuard routing table, then the routing rule that refers to it. */
  #setRouting(sync: SyncState, device: number): void {
    const { access } = sync;
    const family = this.#family;
    const table = this.#config.wireguardTables[family];
    const plan = this.#hosts.plan(this.#publicKey ?? "");
    const isReady = !sync.context.hasFailed;
    write(sync, planRoutes(table, device, plan, access.routes({ family, table }), family));
    // Add the WireGuard routing rule even if writing a route failed. A missing route affects one peer, but without the
    // routing rule nothing is encrypted.
    if (!isReady) return;
    const routeFailures = sync.context.failures.length;
    write(sync, planRules(this.#desiredRule(), table, rulesOf(access, family)));
    sync.isRouted = sync.context.failures.length === routeFailures;
  }

  #desiredRule(): RoutingRule {
    const { wireguardMark, WireguardRoutingRulePriority, wireguardTables } = this.#config;
    return wireguardRule(this.#family, WireguardRoutingRulePriority, wireguardTables[this.#family], wireguardMark);
  }

  #tearDown(sync: SyncState): void {
    this.#publicKey = "";
    const link = sync.access.link(this.#name);
    this.#clearRouting(sync, link?.kind === "wireguard" ? link.index : undefined);
    if (link?.kind === "wireguard") write(sync, [{ kind: "delete-link", link: link.index }]);
    this.stop();
  }

  /**
   * Removes the routing rules, routes and devices of a previous WireGuard configuration. Must run before the current
   * device is configured, because an old device may still hold the UDP port.
   */
  #clearLeftovers(sync: SyncState): void {
    if (this.#leftoversRemoved) return;
    const { access } = sync;
    const family = this.#family;
    const { ownTable, rules, tables } = planLeftovers(this.#desiredRule(), rulesOf(access, family));
    const routesOf = (table: number): Route[] => access.routes({ family, table }).filter(isWireguardRoute);
    const routes = tables.flatMap(routesOf);
    const routedDevices = new Set(
      [...routes, ...(ownTable === undefined ? [] : routesOf(ownTable))].map(({ device }) => device),
    );
    const names: readonly string[] = Object.values(this.#config.wireguardDevice);
    const devices =
      routedDevices.size === 0
        ? []
        : access
            .links()
            .filter(
              ({ index, kind, name }) => kind === "wireguard" && routedDevices.has(index) && !names.includes(name),
            );
    write(sync, [
      ...rules.map(deleteRule),
      ...routes.map(deleteRoute),
      ...devices.map(({ index }) => ({ kind: "delete-link", link: index }) as const),
    ]);
    this.#leftoversRemoved = !sync.context.hasFailed;
  }

  /**
   * Removes the WireGuard routing rule and the WireGuard routes of its table. Does nothing unless an existing rule or
   * the WireGuard device shows that the table belongs to Bulrush.
   */
  #clearRouting(sync: SyncState, device?: number): void {
    const { access } = sync;
    const family = this.#family;
    const desiredRule = this.#desiredRule();
    const rules = rulesOf(access, family).filter((rule) => isOwnedRule(rule, desiredRule));
    if (rules.length === 0 && device === undefined) return;
    write(sync, rules.map(deleteRule));
    const { table } = desiredRule;
    const routes = access.routes({ family, table }).filter((route) => isTunnelRoute(route, device));
    write(sync, routes.map(deleteRoute));
  }

  /**
   * Reports the WireGuard device's public key to the agent if the datastore has a different key for this node. Reports
   * again only when either key changes.
   */
  #publishKey({ messages }: ApplyContext): void {
    if (this.#publicKey === undefined) return;
    const { publishedKey } = this.#hosts;
    if (publishedKey === this.#publicKey) {
      this.#reportedKeys = "";
      return;
    }
    const keys = `${this.#publicKey} ${publishedKey}`;
    if (keys === this.#reportedKeys) return;
    this.#reportedKeys = keys;
    messages.push({ msg: "WireguardStatusUpdate", ip_version: this.#family, public_key: this.#publicKey });
  }
}

interface SyncState {
  readonly access: RouteAccess;
  readonly context: ApplyContext;
  /** The netlink operations sent during this reconciliation of the WireGuard device. */
  readonly operations: RouteOperation[];
  readonly changes: WireguardChange[];
  /** True if this reconciliation changed the WireGuard device's threaded NAPI setting. */
  isThreadingChanged: boolean;
  isUnsupported: boolean;
  /** True if the WireGuard device and its routing rule are set up. */
  isRouted: boolean;
}

/**
 * Returns true if `rule` is Bulrush's routing rule. Any mark matches when WireGuard is disabled and has no mark bit.
 */
function isOwnedRule(rule: RoutingRule, desiredRule: RoutingRule): boolean {
  const mark = desiredRule.mark?.value === 0 ? rule.mark : desiredRule.mark;
  return mark !== undefined && mark.value === mark.mask && isSameRule(rule, { ...desiredRule, mark });
}

/** Lists an IP family's routing rules. Returns an empty list if the kernel does not support the family. */
function rulesOf(access: RouteAccess, family: Family): ReturnType<RouteAccess["rules"]> {
  try {
    return access.rules(family);
  } catch (error) {
    if (hasErrno(error, "EAFNOSUPPORT", "EOPNOTSUPP")) return [];
    throw error;
  }
}

function write(sync: SyncState, operations: readonly RouteOperation[]): void {
  if (operations.length === 0) return;
  pushAll(sync.operations, operations);
  for (const { error, operation } of sync.access.apply(operations))
    if (!(operation.kind.startsWith("delete-") && isNotFound(error))) sync.context.fail("configure WireGuard", error);
}

function applyChange(sync: SyncState, connection: WireguardConnection, update: WireguardChange): void {
  connection.change(update);
  sync.changes.push(update);
}

const deleteRule = (rule: RoutingRule): RouteOperation => ({ kind: "delete-rule", rule });
const deleteRoute = (route: Route): RouteOperation => ({ kind: "delete-route", route });
