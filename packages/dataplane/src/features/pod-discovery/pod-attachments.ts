import { messageOf } from "@bulrush/base";
import type { Link } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import { DataplaneError } from "../../api/errors.ts";
import type { AddressCleanup } from "../../core/address-cleanup.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import type { AddressRemoval, RouteChange } from "../../kernel/interface-monitor.ts";
import { isCniVethName, isWorkloadInterface, secondVethCidrs } from "../../kernel/interface-names.ts";
import type { Kernel } from "../../kernel/kernel.ts";
import type { PodNetwork } from "../policy/managers/pod-network-manager.ts";
import type { PolicyReconciler } from "../policy/policy-reconciler.ts";
import { findNotices } from "./find-notices.ts";
import { classifyLinks, HostLinks } from "./host-links.ts";
import { DETACHED_GRACE_MS, PodBinder } from "./pod-binder.ts";
import { PodBridges } from "./pod-bridges.ts";
import { LastingNotices } from "./pod-notices.ts";
import { RouteCache } from "./route-cache.ts";
import { assessPods } from "./unprotected-pods.ts";

/** Poll interval while waiting for a pod's address or for br_netfilter. The kernel sends no event for either. */
const POLL_MS = 500;

/** A pod that has both an endpoint and an interface. A pod with several veths has one of these for each. */
export interface AttachedPod {
  /** The index of the pod's interface. */
  readonly index: number;
  readonly addresses: readonly string[];
  readonly isBridged: boolean;
  /** False while the pod must wait for other nodes to learn its addresses. See `MatchedSandbox`. */
  readonly isPublished: boolean;
}

/** The outcome of one pod discovery. */
export interface PodDiscoveryResult {
  readonly links: HostLinks;
  readonly network: PodNetwork;
  readonly pods: readonly AttachedPod[];
}

/** The dataplane loop state that pod discovery reads. */
export interface DiscoveryInputs {
  /** Returns the links as the interface monitor last saw them. */
  readonly listLinks: () => readonly Link[];
  /** Returns one link as the interface monitor last saw it. */
  readonly findLink: (indexOrName: number | string) => Link | undefined;
  /** Returns true while datastore updates may be out of date. See `DataplaneInputs.isStale`. */
  readonly isInputStale: () => boolean;
}

/**
 * Discovers the interface of each local pod whose CNI plugin does not use Calico's interface names.
 *
 *     sandboxes: the runtime names the veth ────────────────┐
 *     endpoints without a sandbox ───────┐                  ├─> WorkloadEndpoints (real interface names)
 *     host routes to veths (ptp, AWS) ───┼─> bindEndpoints ─┼─> classifyLinks ─> PodNetworkManager, PacketHold
 *     addresses behind bridge ports ─────┘                  └─> assessPods, notices
 *
 * pod-binder.ts binds the pods, route-cache.ts caches the routes, and pod-bridges.ts sets up the bridges.
 */
export class PodAttachments implements Reconciler {
  readonly #host: Host;
  readonly #inputs: DiscoveryInputs;
  readonly #policy: PolicyReconciler;
  readonly #routes: RouteCache;
  readonly #binder: PodBinder;
  readonly #bridges = new PodBridges();
  /** Indexes of the interfaces that have had an endpoint. One that has lost it usually belongs to a deleted pod. */
  readonly #owned = new Set<number>();
  readonly #notices = new LastingNotices();
  #node = { podCidrs: [] as readonly string[], nodeAddresses: [] as readonly string[] };
  #discovery: PodDiscoveryResult | undefined;
  /** True if the last discovery left a pod that the next veth may belong to. */
  #seeksVeth = false;
  #dirty = true;

  constructor(host: Host, inputs: DiscoveryInputs, policy: PolicyReconciler, cleanup: AddressCleanup) {
    this.#host = host;
    this.#inputs = inputs;
    this.#policy = policy;
    this.#routes = new RouteCache(host, (index) => inputs.findLink(index));
    this.#binder = new PodBinder(host, this.#routes, cleanup, () => inputs.isInputStale());
  }

  /** The outcome of the last discovery; `undefined` until the first has succeeded. */
  get discovery(): PodDiscoveryResult | undefined {
    return this.#discovery;
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "WorkloadEndpointUpdate") {
      const needsBinding = this.#binder.update(message);
      this.#dirty ||= needsBinding;
    } else if (message.msg === "WorkloadEndpointRemove") {
      this.#binder.remove(message.id);
      this.#dirty = true;
      this.#host.endpoints.onUpdate(message);
    } else if (message.msg === "UnknownPodsUpdate") {
      this.#dirty = true;
      this.#host.endpoints.onUpdate(message);
    } else if (message.msg === "SandboxesUpdate") {
      this.#binder.setSandboxes(message.sandboxes);
      this.#dirty = true;
    } else if (message.msg === "HostMetadataUpdate" && message.hostname === this.#host.config.FelixHostname) {
      const nodeAddresses = [message.ipv4_addr, message.ipv6_addr].map((cidr) => cidr.split("/")[0] ?? "");
      this.#node = { podCidrs: message.pod_cidrs ?? [], nodeAddresses };
      this.#dirty = true;
    }
  }

  onInterfaceEvent(): void {
    this.#dirty = true;
  }

  /**
   * Returns true if the interface is a pod's veth that is being set up or torn down, and the rules are safe until the
   * container runtime reports that. Such a veth either carries no packets, or the rules treat it as an unknown pod's.
   */
  awaitsRuntime(name: string): boolean {
    const isNamed = isWorkloadInterface(name, this.#host.config.InterfacePrefix);
    if (this.#binder.sandboxes.size === 0 || !(isNamed || isCniVethName(name))) return false;
    const hasSandbox = this.#binder.sandboxes.has(name);
    const isKnown = hasSandbox || this.#host.endpoints.claimantsOf(name).length > 0;
    if (isKnown) return hasSandbox && this.#inputs.findLink(name)?.running !== true;
    const hasPodCidrs = (this.#discovery?.network.allocation.length ?? 0) > 0;
    return !this.#seeksVeth && (isNamed || hasPodCidrs);
  }

  onRouteEvent(event: RouteChange | AddressRemoval): boolean {
    const hasChanged = this.#routes.onEvent(event, this.#discovery?.links);
    this.#dirty ||= hasChanged;
    return hasChanged;
  }

  queueResync(): void {
    this.#routes.clear();
    this.#dirty = true;
  }

  refresh(): void {
    this.#dirty = true;
    this.#routes.verify(
      () => this.#readLinks(),
      () => this.queueResync(),
    );
  }

  /**
   * Matches local pods to their veths, and updates the addresses and interfaces by which rules recognize pod traffic.
   * Call it before the ruleset is rendered.
   *
   * @throws DataplaneError DATAPLANE_MONITOR if the first pod discovery fails. Continuing would remove the rules with
   * which the agent's previous run protected the pods.
   */
  apply(context: ApplyContext): void {
    if (!this.#dirty) return;
    const { kernel, nowMs } = context;
    const links = this.#readLinks();
    try {
      if (this.#discovery === undefined) this.#binder.adopt(links, this.#node.podCidrs, kernel);
      this.#forgetDeletedLinks(links);
      this.#binder.bind(links, context);
      const network = this.#classify(links, kernel);
      this.#binder.findSubnets(links, network, kernel);
      this.#bridges.enableNetfilter(network.bridges, links, kernel);
      this.#discovery = this.#describe(links, network);
    } catch (cause) {
      if (this.#discovery !== undefined) return context.fail("discover pod interfaces", cause);
      const message = `Failed to discover pod interfaces: ${messageOf(cause)}`;
      throw new DataplaneError(message, { code: "DATAPLANE_MONITOR", op: "Discover pod interfaces", cause });
    }
    const notices = findNotices({
      host: this.#host,
      bindings: this.#binder,
      links,
      network: this.#discovery.network,
      owned: this.#owned,
    });
    this.#notices.set(notices, nowMs);
    this.#binder.markRunningPodsKnown();
    const states = new Set([...this.#binder.pods.values()].map(({ binding }) => binding.state));
    this.#seeksVeth = states.has("missing") || states.has("conflict");
    const awaitsPort = (["missing", "detached", "conflict"] as const).some((state) => states.has(state));
    const polls =
      states.has("delayed") ||
      this.#bridges.hasErrors ||
      (awaitsPort && this.#binder.unboundVeths(links).some((link) => links.isBridgedVeth(link)));
    this.#dirty = polls || states.has("detached");
    if (this.#dirty) context.requeueAt(nowMs + (polls ? POLL_MS : DETACHED_GRACE_MS));
  }

  /** Reports unprotected pods. Call it after the rules are written. */
  report(context: ApplyContext): void {
    const bridgeError = (bridge: string): string | undefined => this.#bridges.errorOf(bridge);
    const isPort = (name: string): boolean => this.#discovery?.links.byName.get(name)?.master !== undefined;
    Object.assign(context.protection, assessPods(this.#binder.pods.values(), { ...this.#host, bridgeError, isPort }));
    this.#notices.report(context);
  }

  #readLinks(): HostLinks {
    return new HostLinks(this.#inputs.listLinks(), this.#host.config.InterfacePrefix);
  }

  #forgetDeletedLinks(links: HostLinks): void {
    for (const index of this.#owned) if (!links.byIndex.has(index)) this.#owned.delete(index);
    this.#binder.forgetDeletedLinks(links);
    this.#routes.forgetDeletedLinks(links);
  }

  /** Classifies the node's links and passes the result to the policy managers. */
  #classify(links: HostLinks, kernel: Kernel): PodNetwork {
    const sandboxes = this.#binder.claimSandboxLinks(links);
    const network = classifyLinks({
      ...this.#node,
      otherCidrs: secondVethCidrs(this.#host.config.InterfacePrefix),
      links,
      routes: this.#routes.summary(links, kernel),
      routesOnBridge: (index) => this.#routes.onBridge(index, kernel),
      interfaces: this.#host.interfaces,
      endpointAddresses: [
        ...[...this.#binder.pods.values()].flatMap(({ addresses, seenOnVeth }) => (seenOnVeth ? addresses : [])),
        ...sandboxes.flatMap(({ addresses, link }) => (links.isNamedWorkload(link) ? [] : addresses)),
      ],
      namedAddresses: [...this.#binder.pods.values()].flatMap((pod) =>
        pod.binding.state === "named" ? [pod.addresses] : [],
      ),
      used: this.#binder.used,
      cniBridges: this.#binder.cniBridges,
    });
    this.#policy.managers.pods.setNetwork(network);
    return network;
  }

  #describe(links: HostLinks, network: PodNetwork): PodDiscoveryResult {
    const pods = [...this.#binder.pods].flatMap(([key, { addresses, binding, workload }]) => {
      const named = binding.state === "named" ? links.byName.get(workload.endpoint.name) : undefined;
      const index = binding.state === "bound" ? binding.veth.index : named?.index;
      const isBridged = binding.state === "bound" && binding.veth.attachment.kind === "bridged";
      const isPublished = this.#binder.sandboxOf.get(key)?.isPublished ?? true;
      return index === undefined ? [] : { index, addresses, isBridged, isPublished };
    });
    // No other node needs to learn the addresses of a pod's other veths.
    for (const { otherVeths } of this.#host.endpoints.all()) {
      if (otherVeths === undefined) continue;
      const veths = otherVeths.names.flatMap((name) => links.byName.get(name) ?? []);
      for (const { index } of veths)
        pods.push({ index, addresses: otherVeths.addresses, isBridged: false, isPublished: true });
    }
    for (const { index } of pods) this.#owned.add(index);
    return { links, network, pods };
  }
}
