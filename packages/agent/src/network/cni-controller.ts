import { type FSWatcher, watch } from "node:fs";
import { join } from "node:path";
import { type Clock, messageOf, sleep } from "@bulrush/base";
import { isBgpNode, isStaticUid, type NodePodCidr, podNetworks } from "@bulrush/calc";
import type { FelixConfig } from "@bulrush/config";
import { type FromDataplane, MIN_MTU } from "@bulrush/dataplane";
import { type NodeNetwork, publishNodeNetwork, runtimeNetworkError } from "@bulrush/datastore";
import type { Block, NodeResource, Scope, Update } from "@bulrush/model";
import { openRouteConnection, type RouteConnection } from "@bulrush/netlink";
import type { NodeProblem } from "@bulrush/proto";
import type { HealthAggregator, Logger } from "@bulrush/runtime";
import type { AgentListener } from "../listener.ts";
import { AgentError } from "../errors.ts";
import { datastoreOf } from "../source/datastore-writer.ts";
import { ChainedGate } from "./chained-gate.ts";
import { firstForeignConfig, isConfiguredFor, NETWORK_CONFIG, writeNetworkConfig } from "./cni-config.ts";
import { notReady, type Readiness, readinessAfterUse, WAITING_FOR_RULES } from "./cni-readiness.ts";
import { modifiedAtMs, readText } from "./files.ts";
import { closeGate, GATE_PLUGIN, installGate, openGate } from "./gate.ts";
import { GateMonitor } from "./gate-monitor.ts";
import { GateServer, type PodIdentity } from "./gate-server.ts";
import { recordGate } from "./gate-survival.ts";
import { removeGate } from "./gated-copy.ts";
import { detectNodeAddress, tunnelMtu } from "./host-network.ts";
import { KnownPods } from "./known-pods.ts";
import { installStandardPlugins } from "./standard-plugins.ts";

const INTERVAL_MS = 5000;
/** In a steady state, changes wake the controller. Frequent passes would be a large share of an idle agent's CPU time. */
const STEADY_INTERVAL_MS = 30_000;
const WAITING_INTERVAL_MS = 1000;
/** Minimum interval between reconciliation passes when events keep arriving. */
const MIN_INTERVAL_MS = 100;
/** Node conditions are not part of the sync stream, so the Node is also read periodically. */
const NODE_RECHECK_MS = 60_000;
/** Delay before warning that CNI is not ready. Shorter periods are normal while a node starts. */
const WARN_AFTER_MS = 30_000;

interface CniControllerOptions {
  /** The agent's local configuration. `CNIConfDir` must be set. */
  readonly config: FelixConfig;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly health: HealthAggregator;
  /** Whether the kernel still has the rules of a previous agent. */
  readonly hadRules: boolean;
  readonly isPaused: () => boolean;
  /** See `AgentHandle.syncProblem`. */
  readonly syncProblem: () => string | undefined;
  /** Called when the result of `notices` changes. */
  readonly onNotices?: () => void;
}

/**
 * Maintains this node's CNI files and reports their state as the health component "CNI". The steps depend on the
 * settings, as shown below. The gate is a CNI plugin that holds new pods until they have policy and a network.
 *
 *     NetworkingEnabled  install plugins -> first ruleset -> publish addresses -> dataplane builds the tunnel, if any
 *                        -> write configuration -> open gate -> clear NetworkUnavailable
 *     CNIGateEnabled     first policy -> install gate -> copy the other CNI's configuration -> first ruleset -> open gate
 *                        -> last policy deleted -> remove the copy. See {@link ChainedGate}
 *     neither            remove the gate and the configurations that an earlier agent wrote
 *
 * Readiness then follows what the container runtime does with the configuration: see {@link GateMonitor}.
 *
 * Passes are idempotent and never overlap. Stopping leaves everything in place, so the gate knows what to do without an agent.
 */
export class CniController implements AgentListener {
  readonly #options: CniControllerOptions;
  readonly #stop = new AbortController();
  readonly #done: Promise<void>;
  readonly #monitor: GateMonitor;
  readonly #chainedGate: ChainedGate;
  readonly #server: GateServer;
  readonly #pods: KnownPods;
  /**
   * This node's IPAM blocks, from which other nodes compute routes. The blocks match the Node's pod CIDRs only if
   * USE_POD_CIDR is set.
   */
  readonly #blocks = new Set<string>();
  #config: FelixConfig;
  #node: NodeResource | undefined;
  #published: { readonly json: string; readonly atMs: number } | undefined;
  #kernel: RouteConnection | undefined;
  /** The watchers of the configuration and plugin directories, by path. */
  readonly #watchers = new Map<string, FSWatcher>();
  #wake = new AbortController();
  #installed = false;
  #rulesApplied = false;
  /** True once the gate has failed to reach the server. Asking again would stop every pod of the pod network. */
  #isServerUnreachable = false;
  /** Whether the latest scope says that the cluster has no policy. Only Typha sends a scope. */
  #isPolicyAbsent = false;
  /** Undefined until the agent has received a scope or all keys. */
  #hasPolicy: boolean | undefined;
  /** Exists from a change of `#hasPolicy` to the end of the pass that follows it. */
  #policyChange: PromiseWithResolvers<void> | undefined;
  #notice: NodeProblem | undefined;
  /** The kubelet's last report on the runtime's network. It is not read again once it has no error. */
  #runtime: { readonly error: string | undefined; readonly atMs: number } | undefined;

  /**
   * Starts reconciling without waiting for the datastore, so that the CNI plugin that blocks unprotected pods is
   * installed early.
   */
  constructor(options: CniControllerOptions) {
    this.#options = options;
    this.#config = options.config;
    this.#pods = new KnownPods(options.config.FelixHostname);
    this.#server = new GateServer(options.config.CNIGateFile, (pod) => this.#reasonToHold(pod));
    this.#monitor = new GateMonitor(options.config, options.clock, (pod) => this.#pods.has(pod));
    this.#chainedGate = new ChainedGate({ ...options, monitor: this.#monitor, server: this.#server });
    const { CNIGateEnabled, NetworkingEnabled } = options.config;
    this.#done = CNIGateEnabled || NetworkingEnabled ? this.#run() : this.#disable();
  }

  onUpdates(updates: readonly Update[]): void {
    const { FelixHostname, NetworkingEnabled } = this.#config;
    this.#pods.onUpdates(updates);
    const scope = updates.findLast(({ key }) => key.type === "Scope");
    if (scope !== undefined) {
      this.#isPolicyAbsent = (scope.value as Scope | undefined)?.clusterHasNoPolicy === true;
      this.#followPolicy();
    }
    if (!NetworkingEnabled) return;
    for (const { key, value } of updates) {
      if (key.type === "Block") {
        if ((value as Block | undefined)?.affinity === `host:${FelixHostname}`) this.#blocks.add(key.cidr);
        else this.#blocks.delete(key.cidr);
      } else if (key.type === "Resource" && key.kind === "Node" && key.name === FelixHostname) {
        this.#node = value as NodeResource | undefined;
        this.#wake.abort();
      }
    }
  }

  onReset(): void {
    this.#pods.clear();
  }

  onInSync(): void {
    this.#followPolicy();
  }

  /** Delays the acknowledgment of the first policy until a reboot would find the gate, and of its deletion likewise. */
  pendingWork(): Promise<void> | undefined {
    return this.#policyChange?.promise;
  }

  onSettings(config: FelixConfig): void {
    this.#config = config;
    this.wake();
  }

  wake(): void {
    this.#wake.abort();
  }

  onDataplane(message: FromDataplane): void {
    if (message.msg !== "DataplaneInSync") return;
    this.#rulesApplied = true;
    this.#followPolicy();
    this.#wake.abort();
  }

  /** Returns a notice if the gate is enabled but new pods do not pass it. */
  notices(): NodeProblem[] {
    return this.#notice === undefined ? [] : [this.#notice];
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    this.#wake.abort();
    await this.#done;
    for (const watcher of this.#watchers.values()) watcher.close();
    this.#server.close();
    this.#monitor.close();
    this.#kernel?.close();
  }

  #followPolicy(): void {
    const { CNIGateEnabled, NetworkingEnabled } = this.#config;
    const hasPolicy = !this.#isPolicyAbsent;
    if (!(CNIGateEnabled || NetworkingEnabled) || hasPolicy === this.#hasPolicy) return;
    this.#hasPolicy = hasPolicy;
    // A pass of the pod network can wait for the API server.
    if (!NetworkingEnabled) this.#policyChange ??= Promise.withResolvers();
    this.#wake.abort();
  }

  /** Returns the text of a pod's event if it would have no network. `pod` is undefined for another container. */
  #reasonToHold(pod: PodIdentity | undefined): string | undefined {
    const syncProblem = this.#options.syncProblem();
    const hasEndpoint = pod !== undefined && (isStaticUid(pod.uid) || this.#pods.has(pod));
    // Elsewhere, an endpoint can have any name, and is found by its address.
    const isFoundByName = pod !== undefined && this.#config.DatastoreType === "kubernetes";
    if (this.#rulesApplied && (hasEndpoint || (!isFoundByName && syncProblem === undefined))) return undefined;
    const cause = syncProblem === undefined ? "has not received the pod" : `cannot learn of it (${syncProblem})`;
    const remedy = `Run bulrushctl status for the cause, or bulrushctl pause ${this.#config.FelixHostname} to stop enforcing policy`;
    return `The pod would have no network, because bulrush-agent ${cause}. ${remedy}.`;
  }

  /**
   * Removes the agent's CNI configurations. The executables stay, because the runtime may use a cached configuration to
   * delete running pods.
   */
  async #disable(): Promise<void> {
    const { logger } = this.#options;
    try {
      await this.#server.remove();
      await recordGate(this.#config, false);
      for (const item of await removeGate(this.#config)) logger.info("Removed CNI configuration", { item });
    } catch (error) {
      logger.warn("Failed to remove unused CNI configuration", { error });
    }
  }

  async #run(): Promise<void> {
    const { clock, health, logger } = this.#options;
    const reporter = health.register("CNI");
    reporter.report(notReady("Installing CNI plugins"));
    let last = { detail: "", sinceMs: 0, warned: false };
    while (!this.#stop.signal.aborted) {
      this.#wake = new AbortController();
      let intervalMs = INTERVAL_MS;
      let state: Readiness;
      const hadPolicy = this.#hasPolicy;
      try {
        state = await this.#reconcile();
        if (!state.ready) intervalMs = WAITING_INTERVAL_MS;
        else if (state.isSteady === true && this.#watchers.has(this.#config.CNIConfDir))
          intervalMs = STEADY_INTERVAL_MS;
      } catch (error) {
        state = notReady(messageOf(error));
      }
      if (this.#stop.signal.aborted) return;
      reporter.report(state);
      const isNoticeChanged = state.notice?.message !== this.#notice?.message;
      this.#notice = state.notice;
      if (isNoticeChanged) this.#options.onNotices?.();
      if (hadPolicy === this.#hasPolicy) {
        this.#policyChange?.resolve();
        this.#policyChange = undefined;
      }
      const { detail, ready } = state;
      if (detail !== last.detail) {
        last = { detail, sinceMs: clock.monotonicMs(), warned: ready || state === WAITING_FOR_RULES };
        logger.info("CNI status changed", { ready, detail });
      } else if (!last.warned && clock.monotonicMs() - last.sinceMs >= WARN_AFTER_MS) {
        last.warned = true;
        logger.warn("CNI is not ready", { detail });
      }
      await sleep(clock, MIN_INTERVAL_MS, this.#stop.signal).catch(() => {});
      await sleep(clock, intervalMs, this.#wake.signal).catch(() => {});
    }
  }

  async #reconcile(): Promise<Readiness> {
    const { CNIBinDir, CNIConfDir, NetworkingEnabled } = this.#config;
    for (const directory of [CNIConfDir, CNIBinDir]) this.#watch(directory);
    const isPaused = this.#options.isPaused();
    if (!NetworkingEnabled)
      return this.#chainedGate.reconcile({ hasPolicy: this.#hasPolicy, isPaused, rulesApplied: this.#rulesApplied });
    await this.#install();
    // Until the agent knows better, the previous agent's decision stands.
    const blocksUnknownPods = this.#config.AlwaysFailClosed || (this.#hasPolicy ?? (await this.#server.isAsked()));
    if (blocksUnknownPods && !isPaused && !this.#isServerUnreachable) await this.#server.listen();
    else await this.#server.remove();
    return this.#provideNetwork();
  }

  #watch(directory: string): void {
    if (this.#watchers.has(directory)) return;
    try {
      const watcher = watch(directory, () => this.#wake.abort()).on("error", () => this.#watchers.delete(directory));
      this.#watchers.set(directory, watcher);
    } catch {
      // The directory may not exist yet, or inotify may be exhausted. Periodic passes still find every change.
    }
  }

  async #install(): Promise<void> {
    const { CNIBinDir, CNIGateFile, CNIPluginSourceDir } = this.#config;
    try {
      if (!this.#installed && !this.#options.hadRules) await closeGate(CNIGateFile);
      if (!this.#installed || (await modifiedAtMs(join(CNIBinDir, GATE_PLUGIN))) === undefined)
        await installGate(CNIPluginSourceDir, CNIBinDir);
      if (!this.#installed) await installStandardPlugins(CNIPluginSourceDir, CNIBinDir);
      this.#installed = true;
    } catch (cause) {
      throw new AgentError("AGENT_CNI", `Failed to install CNI plugins in ${CNIBinDir}: ${messageOf(cause)}`, {
        cause,
      });
    }
  }

  async #provideNetwork(): Promise<Readiness> {
    const { CNIConfDir, CNIGateFile, FelixHostname: name, NetworkingMode, NetworkingVXLANMode } = this.#config;
    if (!this.#rulesApplied) return WAITING_FOR_RULES;
    const foreign = await firstForeignConfig(CNIConfDir);
    if (foreign !== undefined && foreign < NETWORK_CONFIG) {
      // Another CNI plugin may delegate to Bulrush's network by its name. So signal Bulrush's gate plugin, which
      // blocks new pods until policy is programmed, to let pods start.
      await openGate(CNIGateFile);
      return notReady(
        `CNI configuration ${foreign} takes precedence over ${NETWORK_CONFIG}. Remove it, or set networking.enabled=false`,
      );
    }
    const node = this.#node;
    const networks = podNetworks(node?.status?.podCIDRs);
    // Block new pods if the CNI configuration on disk is outdated, because its pod CIDRs may now belong to another
    // node.
    if (!(await isConfiguredFor(CNIConfDir, networks))) await closeGate(CNIGateFile);
    if (node === undefined) return notReady(`Node ${name} does not exist. Check that FelixHostname is the Node's name`);
    if (networks.length === 0)
      return notReady(
        `Node ${name} has no spec.podCIDRs. Run kube-controller-manager with --allocate-node-cidrs and --cluster-cidr`,
      );

    const kernel = (this.#kernel ??= openRouteConnection());
    const addresses: NodeNetwork["addresses"][number][] = [];
    for (const { cidr, family, tunnelAddress } of networks) {
      if (!this.#blocks.has(cidr))
        return notReady(
          `Pod CIDR ${cidr} is not routed to this node. Set USE_POD_CIDR=true on Typha, and check that no other Node has it`,
        );
      const nodeAddress = detectNodeAddress(kernel, node, family);
      if (nodeAddress === undefined)
        return notReady(
          `Node ${name} has pod CIDR ${cidr} but no IPv${family} address. Add one to the kubelet's --node-ip`,
        );
      addresses.push({ family, nodeAddress, tunnelAddress });
    }
    const mode = NetworkingMode === "BGP" ? NetworkingMode : NetworkingVXLANMode;
    if (mode !== "BGP" && isBgpNode(node))
      return notReady(
        `Node ${name} still has BGP routes. Restore networking.mode=bgp, and uninstall before you change the mode`,
      );
    const mtu = await (mode === "BGP" ? this.#routedMtu(node, networks) : this.#tunneledMtu(kernel, networks));
    if (typeof mtu !== "number") {
      await this.#publish(node, { addresses, mode, available: false });
      return mtu;
    }
    await writeNetworkConfig(this.#config, networks, mtu);
    const use = await this.#monitor.observe(join(CNIConfDir, NETWORK_CONFIG));
    this.#isServerUnreachable ||= use === "refused";
    await openGate(CNIGateFile);
    await this.#publish(node, { addresses, mode, available: true });
    const runtimeError = use === "idle" ? await this.#runtimeError() : undefined;
    if (runtimeError !== undefined)
      return notReady(
        `Waiting for the runtime to load ${NETWORK_CONFIG} from ${CNIConfDir}. If this persists, check cni.confDir and cni.binDir. The kubelet reports: ${runtimeError}`,
      );
    const state = `Pod network ${networks.map(({ cidr }) => cidr).join(", ")}; MTU ${mtu}`;
    return readinessAfterUse(this.#config, state, use);
  }

  /** Returns the pod MTU with VXLAN, or why pods cannot start yet. */
  async #tunneledMtu(kernel: RouteConnection, networks: readonly NodePodCidr[]): Promise<number | Readiness> {
    const mtu = tunnelMtu(kernel, networks);
    if (mtu === undefined) return notReady("Waiting for the VXLAN tunnel");
    // Use the MTU from the dataplane's MTU file if it is lower, because it also accounts for WireGuard overhead.
    return Math.min(mtu, Number(await readText(this.#config.MTUFile)) || mtu);
  }

  /** Returns the pod MTU with BGP, or why pods cannot start yet. */
  async #routedMtu(node: NodeResource, networks: readonly NodePodCidr[]): Promise<number | Readiness> {
    // Outgoing NAT covers the node's pod CIDRs only once the stream shows that it has joined.
    if (!isBgpNode(node)) return notReady("Waiting for the Node's addresses to be published");
    const { MTUFile, NetworkingMTU } = this.#config;
    const max = Number(await readText(MTUFile)) || NetworkingMTU;
    if (max === 0) return notReady(`MTUFile "${MTUFile}" has no MTU. Make it writable, or set networking.mtu`);
    const min = MIN_MTU[networks.some(({ family }) => family === 6) ? 6 : 4];
    const mtu = NetworkingMTU || max;
    if (mtu >= min && mtu <= max) return mtu;
    return notReady(`The pod MTU is ${mtu}, but must be from ${min} to the node's ${max}. Correct networking.mtu`);
  }

  /** A runtime that has no CNI configuration starts no pods, so only the Node shows that it reads another directory. */
  async #runtimeError(): Promise<string | undefined> {
    const atMs = this.#options.clock.monotonicMs();
    if (this.#runtime === undefined || (this.#runtime.error !== undefined && atMs - this.#runtime.atMs >= INTERVAL_MS))
      this.#runtime = { error: await runtimeNetworkError(this.#nodeTarget()), atMs };
    return this.#runtime.error;
  }

  #nodeTarget(): Parameters<typeof publishNodeNetwork>[0] {
    const { clock, config, env } = this.#options;
    return { datastore: datastoreOf(config, env), node: config.FelixHostname, clock, signal: this.#stop.signal };
  }

  async #publish(node: NodeResource, network: NodeNetwork): Promise<void> {
    const { clock, logger } = this.#options;
    // Include the Node's spec when checking for changes since the last write. If another client changes one of the
    // agent's Node annotations, the agent then restores it immediately.
    const json = JSON.stringify([network, node.spec]);
    const previous = this.#published?.json === json ? this.#published : undefined;
    if (previous !== undefined && clock.monotonicMs() - previous.atMs < NODE_RECHECK_MS) return;
    try {
      if (await publishNodeNetwork(this.#nodeTarget(), network))
        logger.info("Updated the Node's network status", { ...network });
    } catch (error) {
      // If the Node's network status was already written, a failed recheck is only a warning. An API server outage does
      // not break pod networking.
      if (previous === undefined || this.#stop.signal.aborted) throw error;
      logger.warn("Failed to recheck the Node's network status", { error });
    }
    this.#published = { json, atMs: clock.monotonicMs() };
  }
}
