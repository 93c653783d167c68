import { hasUnconfirmedAddresses, sameValue } from "@bulrush/model";
import type { Link } from "@bulrush/netlink";
import type { MatchedSandbox } from "@bulrush/proto";
import type { AddressCleanup } from "../../core/address-cleanup.ts";
import type { ApplyContext, Host } from "../../core/reconciler.ts";
import { addressesOf, type Attachment, type LocalWorkload, workloadKey } from "../../core/workload-endpoints.ts";
import type { Kernel } from "../../kernel/kernel.ts";
import type { PodNetwork } from "../policy/managers/pod-network-manager.ts";
import { endpointDigest } from "../policy/render/binding-record.ts";
import { createCidrTest } from "../policy/render/without-overlaps.ts";
import { bindEndpoints, type Binding, type Veth } from "./bindings.ts";
import type { HostLinks } from "./host-links.ts";
import { readPreviousRun, restoreVeth } from "./previous-run.ts";
import type { RouteCache } from "./route-cache.ts";
import { subnetsBehind } from "./routed-subnets.ts";

/**
 * Grace period after a pod loses its interface. If the pod still has an address in the datastore afterward, it is
 * assumed to be running, not terminating.
 */
export const DETACHED_GRACE_MS = 30_000;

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

interface SandboxLink {
  readonly link: Link;
  readonly addresses: readonly string[];
}

/** A read-only view of the state of a {@link PodBinder}. */
export type PodBindings = Pick<PodBinder, "pods" | "sandboxes" | "sandboxOf" | "used">;

/**
 * Binds each local pod to its veth, and publishes its endpoint under the real interface name.
 *
 * A pod's policy applies to every veth of its sandbox, but the first one alone decides its binding.
 * Nothing is read from inside a pod that has a sandbox, and its veth is never bound to another pod.
 * A binding is tied to the interface index and lasts as long as the interface, so a pod cannot change its identity by
 * changing its addresses. Nothing is learned from packets.
 */
export class PodBinder {
  readonly #host: Host;
  readonly #routes: Pick<RouteCache, "summary" | "onBridge">;
  readonly #cleanup: AddressCleanup;
  readonly #isInputStale: () => boolean;
  readonly #pods = new Map<string, Pod>();
  /** Indexes of the veths and bridges to which an endpoint has been attached. Deleted links are removed. */
  readonly #used = new Set<number>();
  readonly #cniBridges = new Set<number>();
  /** The pod that the runtime named for each veth, by interface index. It outlasts the runtime's record. */
  readonly #recordedPods = new Map<number, string>();
  /** The container runtime's sandboxes, by the name of each of their veths. */
  #sandboxes: ReadonlyMap<string, MatchedSandbox> = new Map();
  /** The sandboxes that have an endpoint, by workload key. */
  #sandboxOf: ReadonlyMap<string, MatchedSandbox> = new Map();
  /** True once the pods that predate the agent are matched to interfaces. Any pod matched later is a new pod. */
  #knowsRunningPods = false;

  constructor(host: Host, routes: RouteCache, cleanup: AddressCleanup, isInputStale: () => boolean) {
    this.#host = host;
    this.#routes = routes;
    this.#cleanup = cleanup;
    this.#isInputStale = isInputStale;
  }

  get pods(): ReadonlyMap<string, Readonly<Pod>> {
    return this.#pods;
  }

  get sandboxes(): ReadonlyMap<string, MatchedSandbox> {
    return this.#sandboxes;
  }

  get sandboxOf(): ReadonlyMap<string, MatchedSandbox> {
    return this.#sandboxOf;
  }

  get used(): ReadonlySet<number> {
    return this.#used;
  }

  get cniBridges(): ReadonlySet<number> {
    return this.#cniBridges;
  }

  setSandboxes(sandboxes: readonly MatchedSandbox[]): void {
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
  }

  /** Adds or updates a pod and publishes its endpoint. Returns true if {@link bind} must run again. */
  update({ endpoint, id }: LocalWorkload): boolean {
    const key = workloadKey(id);
    const otherVeths = this.#sandboxOf.get(key)?.otherVeths;
    const isPrimary = (net: string): boolean => otherVeths?.addresses.includes(net.split("/")[0] ?? "") !== true;
    const nets = { ipv4_nets: endpoint.ipv4_nets.filter(isPrimary), ipv6_nets: endpoint.ipv6_nets.filter(isPrimary) };
    const workload = otherVeths ? { id, endpoint: { ...endpoint, ...nets }, otherVeths } : { id, endpoint };
    const addresses = addressesOf(workload.endpoint);
    let needsBinding = false;
    let pod = this.#pods.get(key);
    if (pod?.workload.endpoint.name !== workload.endpoint.name || !sameValue(pod.addresses, addresses)) {
      needsBinding = true;
      pod = { workload, addresses, binding: { state: "missing" }, mayBeStale: false, seenOnVeth: false };
      this.#pods.set(key, pod);
    }
    if (hasUnconfirmedAddresses(pod.workload.endpoint)) needsBinding = true;
    pod.workload = workload;
    this.#publish(pod);
    return needsBinding;
  }

  remove(id: LocalWorkload["id"]): void {
    this.#pods.delete(workloadKey(id));
  }

  /**
   * Restores the pod-to-interface bindings that the agent recorded before it restarted, so that a restart unblocks no
   * traffic and changes no pod's identity.
   */
  adopt(links: HostLinks, podCidrs: readonly string[], kernel: Kernel): void {
    const previous = links.all.some((link) => links.mayCarryPods(link)) ? readPreviousRun(kernel.nft) : undefined;
    if (previous === undefined) return;
    const inPodCidr = createCidrTest(podCidrs);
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

  /** Call it after a successful discovery. Any pod that is bound later is a new pod. */
  markRunningPodsKnown(): void {
    this.#knowsRunningPods = true;
  }

  forgetDeletedLinks(links: HostLinks): void {
    for (const indexes of [this.#used, this.#cniBridges, this.#recordedPods])
      for (const index of indexes.keys()) if (!links.byIndex.has(index)) indexes.delete(index);
  }

  /** Updates the binding of every pod. */
  bind(links: HostLinks, context: ApplyContext): void {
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

  /** Marks the veths and bridges of sandboxes as used. Returns the first veth and the addresses of each cluster pod. */
  claimSandboxLinks(links: HostLinks): SandboxLink[] {
    const sandboxes: SandboxLink[] = [];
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
    return sandboxes;
  }

  /** Updates the subnets that the host routes through each bridged pod. */
  findSubnets(links: HostLinks, { cidrs }: PodNetwork, kernel: Kernel): void {
    for (const pod of this.#pods.values()) {
      const device = pod.binding.state === "bound" ? links.byIndex.get(pod.binding.veth.index)?.master : undefined;
      if (!device && pod.subnets === undefined) continue;
      const routes = device ? this.#routes.onBridge(device, kernel) : [];
      const subnets = subnetsBehind(pod.addresses, routes, cidrs);
      if (sameValue(subnets, pod.subnets ?? [])) continue;
      pod.subnets = subnets;
      this.#publish(pod);
    }
  }

  unboundVeths(links: HostLinks): Link[] {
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

  #publish({ binding, isDetached, subnets, workload }: Pod): void {
    if (isDetached) this.#host.endpoints.put({ ...workload, isDetached: true });
    else if (binding.state !== "bound") this.#host.endpoints.put(workload);
    else {
      const { attachment, name } = binding.veth;
      this.#host.endpoints.put({ ...workload, endpoint: { ...workload.endpoint, name }, attachment, subnets });
    }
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
    if (pod.binding.state === "delayed" && this.#isInputStale()) return { state: "detached" };
    if (pod.binding.state !== "detached") return pod.binding;
    if (pod.detachedAtMs === undefined || this.#isInputStale()) pod.detachedAtMs = nowMs;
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
    const devices = addresses.flatMap((address) => this.#routes.summary(links, kernel).hostRoutes.get(address) ?? []);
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

  #vethsByAddress(links: HostLinks, context: ApplyContext): Map<string, Veth[]> {
    const { kernel } = context;
    const result = new Map<string, Veth[]>();
    const add = (address: string, veth: Veth | undefined): void => {
      if (veth !== undefined) result.set(address, [...(result.get(address) ?? []), veth]);
    };
    const routes = this.#routes.summary(links, kernel);
    const routed = new Map<number, Veth>();
    for (const link of this.unboundVeths(links)) {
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
}

function hasInterface({ binding }: Pod): boolean {
  return binding.state === "bound" || binding.state === "named";
}
