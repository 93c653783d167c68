import { getOrInsert, messageOf } from "@bulrush/base";
import { hasUnconfirmedAddresses, sameValue } from "@bulrush/model";
import type { Link, Route } from "@bulrush/netlink";
import type { MatchedSandbox, ToDataplane } from "@bulrush/proto";
import { DataplaneError } from "../../api/errors.ts";
import type { AddressCleanup } from "../../core/address-cleanup.ts";
import { BackgroundScan } from "../../core/background-scan.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { addressesOf, type Attachment, type LocalWorkload, workloadKey } from "../../core/workload-endpoints.ts";
import type { AddressRemoval, RouteChange } from "../../kernel/interface-monitor.ts";
import { isCniVethName, isWorkloadInterface, secondVethCidrs } from "../../kernel/interface-names.ts";
import type { Kernel } from "../../kernel/kernel.ts";
import type { PodNetwork } from "../policy/managers/pod-network-manager.ts";
import type { PolicyReconciler } from "../policy/policy-reconciler.ts";
import { endpointDigest } from "../policy/render/binding-record.ts";
import { createCidrTest } from "../policy/render/without-overlaps.ts";
import { singleAddress } from "../routes/kernel-route.ts";
import { MAIN_TABLE } from "../routes/route-table.ts";
import { bindEndpoints, type Binding, type Veth } from "./bindings.ts";
import { classifyLinks, HostLinks, type RouteSummary, summarizeRoutes, verifySummary } from "./host-links.ts";
import * as notice from "./pod-notices.ts";
import { readPreviousRun, restoreVeth } from "./previous-run.ts";
import { subnetsBehind } from "./routed-subnets.ts";
import { assessPods } from "./unprotected-pods.ts";

/** Poll interval while waiting for a pod's address or for br_netfilter. The kernel sends no event for either. */
const POLL_MS = 500;
/**
 * Grace period after a pod loses its interface. If the pod still has an address in the datastore afterward, it is
 * assumed to be running, not terminating.
 */
const DETACHED_GRACE_MS = 30_000;
/** A sysctl that exists only while the br_netfilter module is loaded. */
const BR_NETFILTER_SYSCTL = "net/bridge/bridge-nf-call-iptables";
/**
 * Options for pod bridges. Link-local MAC learning is off, because otherwise a pod could move another pod's MAC
 * address to its own bridge port with one LLDP frame.
 */
export const POD_BRIDGE_OPTIONS = { callsNetfilter: true, linkLocalLearning: false } as const;

/** A local endpoint from the datastore and its binding to a kernel interface. */
interface Pod {
  workload: LocalWorkload;
  readonly addresses: readonly string[];
  binding: Binding;
  /** Monotonic time at which the pod lost its interface. Set only while `binding` is `detached`. */
  detachedAtMs?: number | undefined;
  /** True if the pod's addresses may have been reassigned without the datastore reflecting it yet. */
  mayBeStale: boolean;
  /** True once a veth has had one of the pod's addresses. The addresses then stay blocked on unknown interfaces. */
  seenOnVeth: boolean;
  /** See `LocalWorkload.isDetached`. */
  isDetached?: boolean;
  subnets?: readonly string[];
}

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
 * A pod's policy applies to every veth of its sandbox, but the first one alone decides its binding.
 * Nothing is read from inside a pod that has a sandbox, and its veth is never bound to another pod.
 * A binding is tied to the interface index and lasts as long as the interface, so a pod cannot change its identity by
 * changing its addresses. Nothing is learned from packets.
 */
export class PodAttachments implements Reconciler {
  readonly #host: Host;
  readonly #inputs: DiscoveryInputs;
  readonly #policy: PolicyReconciler;
  readonly #pods = new Map<string, Pod>();
  /** Indexes of the veths and bridges to which an endpoint has been attached. Deleted links are removed. */
  readonly #used = new Set<number>();
  readonly #cniBridges = new Set<number>();
  /** Indexes of the interfaces that have had an endpoint. One that has lost it usually belongs to a deleted pod. */
  readonly #owned = new Set<number>();
  /** The pod that the runtime named for each veth, by interface index. It outlasts the runtime's record. */
  readonly #recordedPods = new Map<number, string>();
  readonly #notices = new notice.LastingNotices();
  readonly #cleanup: AddressCleanup;
  /** Why bridged packets bypass the IP hooks, by bridge name. */
  readonly #bridgeErrors = new Map<string, string>();
  #node = { podCidrs: [] as readonly string[], nodeAddresses: [] as readonly string[] };
  /** The container runtime's sandboxes, by the name of each of their veths. */
  #sandboxes: ReadonlyMap<string, MatchedSandbox> = new Map();
  /** The sandboxes that have an endpoint, by workload key. */
  #sandboxOf: ReadonlyMap<string, MatchedSandbox> = new Map();
  #discovery: PodDiscoveryResult | undefined;
  /** Cached summary of the main routing table; `undefined` while the routes need to be listed again. */
  #routes: RouteSummary | undefined;
  /** Cached routes of the pod bridges, by interface index. */
  readonly #bridgeRoutes = new Map<number, readonly Route[]>();
  readonly #routeScan: BackgroundScan;
  /** True once the pods that predate the agent are matched to interfaces. Any pod matched later is a new pod. */
  #knowsRunningPods = false;
  /** True if the last discovery left a pod that the next veth may belong to. */
  #seeksVeth = false;
  #dirty = true;

  constructor(host: Host, inputs: DiscoveryInputs, policy: PolicyReconciler, cleanup: AddressCleanup) {
    this.#cleanup = cleanup;
    this.#host = host;
    this.#routeScan = new BackgroundScan(host);
    this.#inputs = inputs;
    this.#policy = policy;
  }

  /** The outcome of the last discovery; `undefined` until the first has succeeded. */
  get discovery(): PodDiscoveryResult | undefined {
    return this.#discovery;
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "WorkloadEndpointUpdate") this.#update(message);
    else if (message.msg === "WorkloadEndpointRemove") {
      this.#pods.delete(workloadKey(message.id));
      this.#dirty = true;
      this.#host.endpoints.onUpdate(message);
    } else if (message.msg === "UnknownPodsUpdate") {
      this.#dirty = true;
      this.#host.endpoints.onUpdate(message);
    } else if (message.msg === "SandboxesUpdate") {
      this.#setSandboxes(message.sandboxes);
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
    if (this.#sandboxes.size === 0 || !(isNamed || isCniVethName(name))) return false;
    const hasSandbox = this.#sandboxes.has(name);
    const isKnown = hasSandbox || this.#host.endpoints.claimantsOf(name).length > 0;
    if (isKnown) return hasSandbox && this.#inputs.findLink(name)?.running !== true;
    const hasPodCidrs = (this.#discovery?.network.allocation.length ?? 0) > 0;
    return !this.#seeksVeth && (isNamed || hasPodCidrs);
  }

  onRouteEvent(event: RouteChange | AddressRemoval): boolean {
    if (event.kind === "address-removed" || (event.route.table ?? MAIN_TABLE) !== MAIN_TABLE) return false;
    const { kind, route } = event;
    // A route that moves to another device is not reported as removed from its bridge.
    const isOnBridge = [...this.#bridgeRoutes].some(
      ([index, routes]) =>
        index === route.device || routes.some(({ destination }) => destination === route.destination),
    );
    const links = this.#discovery?.links;
    const isRelevant = (route.hops ?? [route]).some(({ device = 0, via }) => {
      const link = this.#inputs.findLink(device);
      if (device === 0 || (link !== undefined && links?.mayCarryPods(link) !== true)) return false;
      if (via === undefined) return singleAddress(route.destination) !== undefined;
      // Routes to other nodes change frequently, so ignore a change unless it could affect whether its interface counts
      // as an uplink.
      const knownUplinks = kind === "route" ? this.#routes?.transit : this.#routes?.defaults;
      return knownUplinks?.has(device) !== true;
    });
    const affectsSummary = isRelevant && this.#routes !== undefined;
    if (!isOnBridge && !affectsSummary) return false;
    if (isOnBridge || kind !== "route" || !this.#addHostRoute(route)) this.queueResync();
    return true;
  }

  /**
   * Adds the route to a new pod to the summary, so that the whole table need not be listed. Returns false for any other
   * route, and for an address that has one already, because the event does not say whether it replaces that.
   */
  #addHostRoute({ destination, device, hops, via }: Route): boolean {
    const address = singleAddress(destination);
    if (address === undefined || device === undefined || hops !== undefined || via !== undefined) return false;
    if (this.#routes === undefined || this.#routes.hostRoutes.has(address)) return false;
    this.#routes.hostRoutes.set(address, [device]);
    this.#dirty = true;
    return true;
  }

  queueResync(): void {
    this.#routes = undefined;
    this.#bridgeRoutes.clear();
    this.#dirty = true;
  }

  refresh(): void {
    this.#dirty = true;
    if (this.#routes === undefined) return;
    const links = new HostLinks(this.#inputs.listLinks(), this.#host.config.InterfacePrefix);
    const scan = verifySummary(this.#host.kernel.routes, links, () => this.#routes);
    this.#routeScan.start(scan, () => this.queueResync());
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
    const links = new HostLinks(this.#inputs.listLinks(), this.#host.config.InterfacePrefix);
    try {
      if (this.#discovery === undefined) this.#adopt(links, kernel);
      this.#forgetDeletedLinks(links);
      this.#bind(links, context);
      const network = this.#classify(links, kernel);
      this.#findSubnets(links, network, kernel);
      this.#enableBridgeNetfilter(network.bridges, links, kernel);
      this.#discovery = this.#describe(links, network);
    } catch (cause) {
      if (this.#discovery !== undefined) return context.fail("discover pod interfaces", cause);
      const message = `Failed to discover pod interfaces: ${messageOf(cause)}`;
      throw new DataplaneError(message, { code: "DATAPLANE_MONITOR", op: "Discover pod interfaces", cause });
    }
    this.#notices.set(this.#listNotices(this.#discovery), nowMs);
    this.#knowsRunningPods = true;
    const states = new Set([...this.#pods.values()].map(({ binding }) => binding.state));
    this.#seeksVeth = states.has("missing") || states.has("conflict");
    const awaitsPort = (["missing", "detached", "conflict"] as const).some((state) => states.has(state));
    const polls =
      states.has("delayed") ||
      this.#bridgeErrors.size > 0 ||
      (awaitsPort && this.#unboundVeths(links).some((link) => links.isBridgedVeth(link)));
    this.#dirty = polls || states.has("detached");
    if (this.#dirty) context.requeueAt(nowMs + (polls ? POLL_MS : DETACHED_GRACE_MS));
  }

  /** Reports unprotected pods. Call it after the rules are written. */
  report(context: ApplyContext): void {
    const bridgeError = (bridge: string): string | undefined => this.#bridgeErrors.get(bridge);
    const isPort = (name: string): boolean => this.#discovery?.links.byName.get(name)?.master !== undefined;
    Object.assign(context.protection, assessPods(this.#pods.values(), { ...this.#host, bridgeError, isPort }));
    this.#notices.report(context);
  }

  #setSandboxes(sandboxes: readonly MatchedSandbox[]): void {
    const byVeth = new Map<string, MatchedSandbox>();
    const byWorkload = new Map<string, MatchedSandbox>();
    for (const sandbox of sandboxes) {
      byVeth.set(sandbox.interface, sandbox);
      for (const name of sandbox.otherVeths?.names ?? []) byVeth.set(name, sandbox);
      if (sandbox.endpoint === "none") continue;
      const key = workloadKey({ orchestrator: "k8s", workload: sandbox.workload, endpoint: "eth0" });
      byWorkload.set(key, sandbox);
    }
    this.#sandboxes = byVeth;
    this.#sandboxOf = byWorkload;
    this.#dirty = true;
  }

  #update({ endpoint, id }: LocalWorkload): void {
    const key = workloadKey(id);
    const otherVeths = this.#sandboxOf.get(key)?.otherVeths;
    const isPrimary = (net: string): boolean => otherVeths?.addresses.includes(net.split("/")[0] ?? "") !== true;
    const nets = { ipv4_nets: endpoint.ipv4_nets.filter(isPrimary), ipv6_nets: endpoint.ipv6_nets.filter(isPrimary) };
    const workload = otherVeths ? { id, endpoint: { ...endpoint, ...nets }, otherVeths } : { id, endpoint };
    const addresses = addressesOf(workload.endpoint);
    let pod = this.#pods.get(key);
    if (pod?.workload.endpoint.name !== workload.endpoint.name || !sameValue(pod.addresses, addresses)) {
      this.#dirty = true;
      pod = { workload, addresses, binding: { state: "missing" }, mayBeStale: false, seenOnVeth: false };
      this.#pods.set(key, pod);
    }
    if (hasUnconfirmedAddresses(pod.workload.endpoint)) this.#dirty = true;
    pod.workload = workload;
    this.#publish(pod);
  }

  #publish({ binding, isDetached, subnets, workload }: Pod): void {
    if (isDetached) this.#host.endpoints.put({ ...workload, isDetached: true });
    else if (binding.state !== "bound") this.#host.endpoints.put(workload);
    else {
      const { attachment, name } = binding.veth;
      this.#host.endpoints.put({ ...workload, endpoint: { ...workload.endpoint, name }, attachment, subnets });
    }
  }

  /**
   * Restores the pod-to-interface bindings that the agent recorded before it restarted, so that a restart unblocks no
   * traffic and changes no pod's identity.
   */
  #adopt(links: HostLinks, kernel: Kernel): void {
    const previous = links.all.some((link) => links.mayCarryPods(link)) ? readPreviousRun(kernel.nft) : undefined;
    if (previous === undefined) return;
    const inPodCidr = createCidrTest(this.#node.podCidrs);
    for (const { index, kind, name } of links.all) {
      // A bridge in the pod CIDRs needs no record, which would outlast the proof that it is another program's.
      const isGateway =
        kind === "bridge" && [...(this.#host.interfaces.byIndex(index)?.addresses ?? [])].some(inPodCidr);
      if (!previous.podInterfaces.has(name) || isGateway) continue;
      this.#used.add(index);
      if (kind === "bridge") this.#cniBridges.add(index);
    }
    for (const pod of this.#pods.values()) {
      const record = previous.bindings.get(endpointDigest(pod.workload));
      if (record === undefined) continue;
      const veth = restoreVeth(record, links);
      pod.seenOnVeth = true;
      this.#setBinding(pod, veth === undefined ? { state: "detached" } : { state: "bound", veth }, links);
    }
    this.#knowsRunningPods = true;
  }

  #forgetDeletedLinks(links: HostLinks): void {
    for (const indexes of [this.#used, this.#cniBridges, this.#owned, this.#recordedPods])
      for (const index of indexes.keys()) if (!links.byIndex.has(index)) indexes.delete(index);
    // The kernel deletes a link's IPv4 routes without an event.
    for (const [address, devices] of this.#routes?.hostRoutes ?? [])
      if (!devices.some((index) => links.byIndex.has(index))) this.#routes?.hostRoutes.delete(address);
  }

  #bind(links: HostLinks, context: ApplyContext): void {
    const { kernel, nowMs } = context;
    const unbound: Pod[] = [];
    const taken = new Set<string>();
    for (const [key, pod] of this.#pods) {
      const named = links.byName.get(pod.workload.endpoint.name);
      const sandbox = this.#sandboxOf.get(key);
      // A new sandbox with the same addresses changes the names of the veths, but not the endpoint.
      if (!sameValue(sandbox?.otherVeths, pod.workload.otherVeths)) {
        pod.workload = { ...pod.workload, otherVeths: sandbox?.otherVeths };
        this.#publish(pod);
      }
      if (named !== undefined && links.isNamedWorkload(named)) this.#setBinding(pod, { state: "named" }, links);
      else if (sandbox !== undefined) this.#bindSandbox(pod, sandbox, links);
      else if (!this.#isStillBound(pod, links, kernel)) {
        if (hasInterface(pod)) this.#setBinding(pod, { state: "detached" }, links);
        unbound.push(pod);
        continue;
      }
      for (const address of pod.addresses) taken.add(address);
    }
    if (unbound.length === 0) return;
    const veths = this.#vethsByAddress(links, context);
    const requests = unbound.flatMap((pod) => {
      const { workload } = pod.workload.id;
      const withAddress = new Set(pod.addresses.flatMap((address) => veths.get(address) ?? []));
      // A veth that the runtime has named for another pod is never a candidate.
      const found = [...withAddress].filter(({ index }) => (this.#recordedPods.get(index) ?? workload) === workload);
      // An AWS veth's name contains the same hash of the pod's name as the endpoint's interface name.
      const hash = pod.workload.endpoint.name.slice(-11);
      const certain = found.filter(({ name }) => name === `eni${hash}`);
      // Do not select a veth by an address that comes only from a pod annotation. The annotation could name the address
      // of another pod that is starting.
      if (certain.length === 0 && hasUnconfirmedAddresses(pod.workload.endpoint)) return [];
      pod.seenOnVeth ||= found.length > 0;
      // Prefer veths that never had an endpoint, so that a leftover veth cannot block a pod that reuses its address.
      const unused = found.filter(({ index }) => !this.#used.has(index));
      let candidates = found;
      if (certain.length > 0) candidates = certain;
      else if (unused.length > 0) candidates = unused;
      const mayBeStale = pod.mayBeStale && certain.length === 0;
      const previous = this.#ageBinding(pod, nowMs);
      return { pod, addresses: pod.addresses, candidates, mayBeStale, previous };
    });
    for (const [{ pod }, binding] of bindEndpoints(requests, taken, nowMs))
      this.#setBinding(pod, this.#hasDuplicateMac(binding, links) ? { state: "conflict" } : binding, links);
  }

  #bindSandbox(pod: Pod, { interface: name, mac, workload }: MatchedSandbox, links: HostLinks): void {
    const link = links.byName.get(name);
    let binding: Binding = { state: link === undefined ? "detached" : "missing" };
    const bridge = link && links.bridgeOf(link)?.name;
    // A port of another kind of switch, such as Open vSwitch, stays `missing` and is reported as unprotected.
    if (link !== undefined && (bridge !== undefined || link.master === undefined)) {
      const attachment: Attachment = bridge === undefined ? { kind: "routed" } : { kind: "bridged", bridge, mac };
      binding = { state: "bound", veth: { index: link.index, name, attachment } };
      pod.seenOnVeth = true;
      this.#recordedPods.set(link.index, workload);
    }
    if (!sameValue(binding, pod.binding)) this.#setBinding(pod, binding, links);
  }

  /**
   * Returns a pod's interface binding after applying timeouts: a pod that stays `detached` for the grace period becomes
   * `missing`. The grace period and the address reuse delay restart while the datastore is unreachable.
   */
  #ageBinding(pod: Pod, nowMs: number): Binding {
    if (pod.binding.state === "delayed" && this.#inputs.isInputStale()) return { state: "detached" };
    if (pod.binding.state !== "detached") return pod.binding;
    if (pod.detachedAtMs === undefined || this.#inputs.isInputStale()) pod.detachedAtMs = nowMs;
    return nowMs - pod.detachedAtMs < DETACHED_GRACE_MS ? pod.binding : { state: "missing" };
  }

  /**
   * Returns true if a bridged pod has the MAC address of another pod or of the bridge. Such a pod would take over the
   * bridge's forwarding entry for that address.
   */
  #hasDuplicateMac(binding: Binding, links: HostLinks): boolean {
    if (binding.state !== "bound" || binding.veth.attachment.kind !== "bridged") return false;
    const { bridge, mac } = binding.veth.attachment;
    const neighbors = this.#host.endpoints.bridged();
    return links.byName.get(bridge)?.mac === mac || neighbors.some(({ attachment }) => attachment.mac === mac);
  }

  #isStillBound({ addresses, binding }: Pod, links: HostLinks, kernel: Kernel): boolean {
    if (binding.state !== "bound") return false;
    const { attachment, index, name } = binding.veth;
    const link = links.byIndex.get(index);
    if (link?.name !== name || this.#sandboxes.has(name)) return false;
    if (attachment.kind === "bridged") return links.bridgeOf(link)?.name === attachment.bridge;
    const devices = addresses.flatMap((address) => this.#listRoutes(links, kernel).hostRoutes.get(address) ?? []);
    return links.isRoutedVeth(link) && (devices.length === 0 || devices.includes(index));
  }

  #setBinding(pod: Pod, binding: Binding, links: HostLinks): void {
    const wasBound = pod.binding.state === "bound";
    const wasDetached = pod.isDetached === true;
    pod.binding = binding;
    pod.isDetached = !hasInterface(pod) && this.#isOnOtherVeth(pod);
    if (binding.state !== "detached") pod.detachedAtMs = undefined;
    // Kubernetes publishes a pod's address only after its interface exists. An address without an interface is
    // therefore left over from an earlier pod sandbox, for example after a reboot. Other datastores may declare an
    // endpoint before its interface exists.
    if (binding.state === "detached" || (binding.state === "missing" && this.#host.config.kubernetesDatastore))
      pod.mayBeStale = true;
    if (binding.state === "bound") {
      const { attachment, index } = binding.veth;
      const bridge = attachment.kind === "bridged" ? links.byName.get(attachment.bridge) : undefined;
      this.#used.add(index);
      if (bridge !== undefined) this.#used.add(bridge.index);
      if (bridge !== undefined && pod.workload.id.orchestrator === "k8s") this.#cniBridges.add(bridge.index);
      // A new pod must not inherit the conntrack entries of its address. Pods that predate the agent keep theirs.
      this.#cleanup.onAttached(pod.addresses, { isNew: this.#knowsRunningPods });
    }
    if (wasBound || binding.state === "bound" || wasDetached !== pod.isDetached) this.#publish(pod);
  }

  /** Returns true if the pod is known to be attached by a veth that does not have its endpoint's interface name. */
  #isOnOtherVeth({ seenOnVeth, workload }: Pod): boolean {
    const sandbox = this.#sandboxOf.get(workloadKey(workload.id));
    return sandbox === undefined ? seenOnVeth : sandbox.interface !== workload.endpoint.name;
  }

  #unboundVeths(links: HostLinks): Link[] {
    const bound = new Set(
      [...this.#pods.values()].map(({ binding }) => binding.state === "bound" && binding.veth.index),
    );
    return links.all.filter(
      (link) =>
        !bound.has(link.index) &&
        !this.#sandboxes.has(link.name) &&
        (links.isRoutedVeth(link) || links.isBridgedVeth(link)),
    );
  }

  #vethsByAddress(links: HostLinks, context: ApplyContext): Map<string, Veth[]> {
    const { kernel } = context;
    const result = new Map<string, Veth[]>();
    const add = (address: string, veth: Veth | undefined): void => {
      if (veth !== undefined) result.set(address, [...(result.get(address) ?? []), veth]);
    };
    const routes = this.#listRoutes(links, kernel);
    const routed = new Map<number, Veth>();
    for (const link of this.#unboundVeths(links)) {
      const { index, name } = link;
      const bridge = links.bridgeOf(link)?.name;
      if (bridge === undefined) {
        if (!routes.defaults.has(index)) routed.set(index, { index, name, attachment: { kind: "routed" } });
        continue;
      }
      try {
        const peer = kernel.routes.vethPeer(link);
        if (peer === undefined) continue;
        const veth: Veth = { index, name, attachment: { kind: "bridged", bridge, mac: peer.mac } };
        for (const address of peer.addresses) add(address, veth);
      } catch (error) {
        // A pod can make the address listing fail by changing its addresses constantly. Continue with the other pods.
        context.fail(`read the addresses behind bridge port ${name}`, error);
      }
    }
    for (const [address, devices] of routes.hostRoutes) for (const device of devices) add(address, routed.get(device));
    return result;
  }

  #listRoutes(links: HostLinks, kernel: Kernel): RouteSummary {
    if (!links.all.some((link) => links.mayCarryPods(link))) return summarizeRoutes([]);
    this.#routes ??= summarizeRoutes(kernel.routes.routes());
    return this.#routes;
  }

  #routesOnBridge(device: number, kernel: Kernel): readonly Route[] {
    return getOrInsert(this.#bridgeRoutes, device, () => kernel.routes.routes({ device }));
  }

  /** Classifies the node's links and passes the result to the policy managers. */
  #classify(links: HostLinks, kernel: Kernel): PodNetwork {
    const sandboxes: { link: Link; addresses: readonly string[] }[] = [];
    for (const [name, sandbox] of this.#sandboxes) {
      const link = links.byName.get(name);
      if (link === undefined) continue;
      if (name !== sandbox.interface) this.#useOtherVeth(link, sandbox, links);
      else if (this.#isClusterPod(sandbox)) sandboxes.push({ link, addresses: sandbox.addresses });
    }
    for (const { link } of sandboxes) {
      const bridge = links.bridgeOf(link);
      this.#used.add(link.index);
      if (bridge === undefined) continue;
      this.#used.add(bridge.index);
      this.#cniBridges.add(bridge.index);
    }
    const network = classifyLinks({
      ...this.#node,
      otherCidrs: secondVethCidrs(this.#host.config.InterfacePrefix),
      links,
      routes: this.#listRoutes(links, kernel),
      routesOnBridge: (index) => this.#routesOnBridge(index, kernel),
      interfaces: this.#host.interfaces,
      endpointAddresses: [
        ...[...this.#pods.values()].flatMap(({ addresses, seenOnVeth }) => (seenOnVeth ? addresses : [])),
        ...sandboxes.flatMap(({ addresses, link }) => (links.isNamedWorkload(link) ? [] : addresses)),
      ],
      namedAddresses: [...this.#pods.values()].flatMap((pod) => (pod.binding.state === "named" ? [pod.addresses] : [])),
      used: this.#used,
      cniBridges: this.#cniBridges,
    });
    this.#policy.managers.pods.setNetwork(network);
    return network;
  }

  /** Updates the subnets that the host routes through each bridged pod. */
  #findSubnets(links: HostLinks, { cidrs }: PodNetwork, kernel: Kernel): void {
    for (const pod of this.#pods.values()) {
      const device = pod.binding.state === "bound" ? links.byIndex.get(pod.binding.veth.index)?.master : undefined;
      if (!device && pod.subnets === undefined) continue;
      const routes = device ? this.#routesOnBridge(device, kernel) : [];
      const subnets = subnetsBehind(pod.addresses, routes, cidrs);
      if (sameValue(subnets, pod.subnets ?? [])) continue;
      pod.subnets = subnets;
      this.#publish(pod);
    }
  }

  /** Makes a further veth of a sandbox a pod interface. Like the first, it inherits no conntrack entries. */
  #useOtherVeth(link: Link, sandbox: MatchedSandbox, links: HostLinks): void {
    const isPod = sandbox.endpoint !== "none" || this.#isClusterPod(sandbox);
    if (!isPod || !links.isRoutedVeth(link) || this.#used.has(link.index)) return;
    this.#used.add(link.index);
    this.#cleanup.onAttached(sandbox.otherVeths?.addresses ?? [], { isNew: this.#knowsRunningPods });
  }

  /**
   * Returns whether a sandbox must be blocked if it has no endpoint. One without a UID may be a Podman container, and a
   * standalone agent may share its host with a kubelet.
   */
  #isClusterPod({ uid }: MatchedSandbox): boolean {
    return uid !== "" && this.#host.config.kubernetesDatastore;
  }

  #describe(links: HostLinks, network: PodNetwork): PodDiscoveryResult {
    const pods = [...this.#pods].flatMap(([key, { addresses, binding, workload }]) => {
      const named = binding.state === "named" ? links.byName.get(workload.endpoint.name) : undefined;
      const index = binding.state === "bound" ? binding.veth.index : named?.index;
      const isBridged = binding.state === "bound" && binding.veth.attachment.kind === "bridged";
      const isPublished = this.#sandboxOf.get(key)?.isPublished ?? true;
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

  #listNotices({ links, network }: PodDiscoveryResult): notice.DelayedNotice[] {
    const { CNIResultDir } = this.#host.config;
    const isBlocked = !this.#host.endpoints.allowsUnknownPods;
    const notices: notice.DelayedNotice[] = [];
    const explained = new Set<string>();
    for (const [key, { addresses, binding, workload }] of this.#pods) {
      const { orchestrator, workload: name } = workload.id;
      const sandbox = this.#sandboxOf.get(key);
      if (isBlocked && sandbox?.isPublished === false) notices.push(notice.unpublishedPod(sandbox));
      if (sandbox?.endpoint === "synthetic") notices.push(notice.unmirroredPod(sandbox));
      if (binding.state === "bound" && sandbox === undefined && orchestrator === "k8s")
        notices.push(notice.discoveredPod(name, CNIResultDir));
      if (binding.state !== "delayed") continue;
      notices.push(notice.reusedAddress(name, addresses, CNIResultDir, isBlocked));
      explained.add(binding.veth.name);
    }
    const guests = links.all.filter((link) => link.kind === "tun" || links.isBridgedVeth(link));
    const bridgesWithGuests = new Set(guests.flatMap((link) => links.bridgeOf(link) ?? []));
    for (const { index, name } of bridgesWithGuests)
      if (network.bridges.includes(name) && !this.#used.has(index))
        notices.push(notice.overlappingBridge(name, isBlocked));
    const podLinks = new Set([...network.interfaces, ...network.podPorts]);
    for (const link of links.all) {
      const { index, kind, name } = link;
      const sandbox = this.#sandboxes.get(name);
      if (sandbox?.endpoint === "none" && this.#owned.has(index)) notices.push(notice.departedPod(sandbox, isBlocked));
      if (kind === "bridge" || this.#owned.has(index) || explained.has(name)) continue;
      if (sandbox === undefined && podLinks.has(name))
        notices.push(notice.unknownInterface(name, CNIResultDir, isBlocked));
      if (sandbox?.endpoint === "none" && (podLinks.has(name) || links.isNamedWorkload(link)))
        notices.push(notice.unknownPod(sandbox, isBlocked));
    }
    return notices;
  }

  /**
   * Enables netfilter on each bridge that carries pods. Uses per-bridge options, because the bridge-nf-call sysctls
   * would also affect other bridges.
   */
  #enableBridgeNetfilter(bridges: readonly string[], links: HostLinks, kernel: Kernel): void {
    this.#bridgeErrors.clear();
    for (const name of bridges) {
      if (kernel.sysctls.read(BR_NETFILTER_SYSCTL) === undefined)
        this.#bridgeErrors.set(name, "the br_netfilter kernel module is not loaded");
      if (sameValue(links.byName.get(name)?.bridge, POD_BRIDGE_OPTIONS)) continue;
      const [failure] = kernel.routes.apply([
        { kind: "change-link", link: name, change: { bridge: POD_BRIDGE_OPTIONS } },
      ]);
      if (failure !== undefined) this.#bridgeErrors.set(name, failure.error.message);
    }
  }
}

function hasInterface({ binding }: Pod): boolean {
  return binding.state === "bound" || binding.state === "named";
}
