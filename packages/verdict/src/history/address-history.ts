import { type Clock, setOrDelete } from "@bulrush/base";
import { claimsOf, hostNets, workloadNets } from "@bulrush/calc";
import { CidrTrie, parseCidr } from "@bulrush/ip";
import {
  hasEarlyAddresses,
  hasUnconfirmedAddresses,
  type HostEndpoint,
  type Key,
  NAMESPACE_PROFILE_PREFIX,
  type ProfileResource,
  sameValue,
  SERVICE_USES,
  serviceAddresses,
  type ServiceResource,
  type SyncStatus,
  type Update,
  type WorkloadEndpoint,
  type WorkloadEndpointKey,
} from "@bulrush/model";
import { type FlowName, type FlowPeer, type NameLookup, peerKey } from "@bulrush/proto/flows";
import { type Tenure, Tenures } from "./tenures.ts";
import { workloadPeer } from "./workload-peer.ts";

/** The usual longest time from a change until its update arrives. */
const SETTLE_MS = 2000;
/** A lookup travels as an age, so the time that it takes makes its period seem later, by up to this much. */
const TRANSIT_MS = 1000;
/** The longest wait for a starting pod's address, after its first packet. */
const STATUS_DELAY_MS = 20_000;
/** A pod that has been starting for longer is stuck, and no lookup waits for it. */
const POD_START_MS = 300_000;

/** A flow is named after a Service only if kube-proxy translates its destination. */
const TRANSLATED_USES = SERVICE_USES.filter((use) => use !== "requestedIps");

/** The claim of a pod that has no trusted address yet. */
const startingOn = (node: string): string => `starting ${node}`;

/**
 * Names addresses as of a time, from the `felix` stream after address ownership. An update arrives some time after the
 * change, so a pod may have had its address at any time from its creation until the update that takes it away. An
 * address that two workloads may have had is unknown:
 *
 * ```
 *  old pod   created ─────────────────── deletion arrives
 *  new pod                  created ──────────── address arrives ──────>
 *  name      old            unknown      new
 * ```
 */
export class AddressHistory {
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #tenures = new Tenures();
  /** The values that have claims, by key path, unless the caller keeps them. */
  readonly #values = new Map<string, unknown>();
  /** The number of IP pools and Nodes that have each pod network. */
  readonly #podNetworks = new CidrTrie<number>();
  /** An address of the last pod that changed. It shows whether the CNI plugin uses the pod networks. */
  #samplePodNet: string | undefined;
  #lastPodStartMs = -Infinity;
  #isInSync = false;
  #wasInSync = false;

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
  }

  onStatusUpdated(status: SyncStatus): void {
    this.#isInSync = status === "in-sync";
    this.#wasInSync ||= this.#isInSync;
  }

  /** @param previous Returns a key's value before these updates, which saves memory. Pass it always or never. */
  onUpdates(updates: readonly Update[], previous?: (path: string) => unknown): void {
    const nowMs = this.#clock.nowMs();
    const values = previous === undefined ? this.#values : new Map<string, unknown>();
    for (const update of updates) {
      const { key, path, value } = update;
      if (!isTracked(key)) continue;
      const old = values.get(path) ?? previous?.(path);
      setOrDelete(values, path, value);
      this.#apply(update, old, nowMs);
    }
    this.#tenures.expire(nowMs);
  }

  /** Answers a lookup by `node`. Returns undefined if the answer may still change, and the caller should ask again. */
  lookUp(lookup: NameLookup, node: string): FlowName | undefined {
    const { address, toMs, pod } = lookup;
    const [net = ""] = hostNets([address]);
    const unknown: FlowName = { peer: { kind: "unknown", name: address, address } };
    if (pod !== undefined) {
      const versions = [net, startingOn(node)]
        .flatMap((claim) => this.#tenures.of(claim))
        .filter(({ update }) => nodeOf(update) === node && (update.key as WorkloadEndpointKey).workload === pod);
      const version = versionAt(versions, toMs);
      if (version !== undefined) return { peer: this.#podPeer(version, address) };
    }
    const ageMs = this.#clock.nowMs() - toMs;
    if (!this.#isInSync || ageMs < SETTLE_MS) return undefined;
    if (lookup.service !== undefined) return this.#serviceAt(net.replace(/\/.*/, ""), lookup);
    if (pod !== undefined) return unknown;

    const mayWait = ageMs < STATUS_DELAY_MS;
    const pods = this.#during(net, lookup);
    const owner = versionAt(pods, toMs);
    if (owner === undefined) {
      const [name, rival] = this.#nodesAt(net, lookup);
      if (name !== undefined) return rival === undefined ? { peer: { kind: "node", name, address } } : unknown;
      const isPodStarting = this.#lastPodStartMs > toMs - POD_START_MS;
      if (mayWait && isPodStarting && this.#mayBePod(net)) return undefined;
      const isForPods = this.#isInPodNetwork(net) || this.#tenures.of(net).length > 0;
      return isForPods ? unknown : { peer: { kind: "external", name: address, address } };
    }
    // The address may already belong to a pod of the same node that has not reported it.
    const starting = this.#tenures.holdersOf(startingOn(nodeOf(owner)));
    if (starting.some(({ createdAtMs = 0 }) => createdAtMs <= toMs && createdAtMs > toMs - POD_START_MS)) {
      if (mayWait) return undefined;
      if (owner.isTerminating === true || starting.some(({ path }) => path === owner.path)) return unknown;
    }
    const peer = this.#podPeer(owner, address);
    const isSole = this.#during(net, { ...lookup, fromMs: lookup.fromMs - TRANSIT_MS }).every(
      ({ update }) => isSameObject(update, owner) || peerKey(this.#podPeer(update, address)) === peerKey(peer),
    );
    return isSole && covers(pods, lookup) ? { peer } : unknown;
  }

  /** Returns the pod that has an address now, if exactly one has. */
  podAt(address: string): FlowPeer | undefined {
    const [pod, rival] = this.#tenures.holdersOf(hostNets([address])[0] ?? "");
    return pod === undefined || rival !== undefined ? undefined : this.#podPeer(pod, address);
  }

  #apply(update: Update, oldValue: unknown, nowMs: number): void {
    const { key, path, value, finalAddresses = [] } = update;
    const [before, after] = [claimsIn(key, oldValue), new Set(claimsIn(key, value))];
    const old = this.#tenures.holdersOf(before[0] ?? "").find((holder) => holder.path === path);
    const isSame = old !== undefined && isSameObject(old, update);
    // The API server's clock may be ahead, and other datastores have no creation times.
    const assumedMs = update.createdAtMs ?? (this.#wasInSync ? nowMs - SETTLE_MS : 0);
    const createdAtMs = isSame ? (old.createdAtMs ?? 0) : Math.min(assumedMs, nowMs);
    const next = createdAtMs === (update.createdAtMs ?? 0) ? update : { ...update, createdAtMs };
    const isUnchanged = isSame && sameValue(endpointOf(old)?.labels, endpointOf(next)?.labels);
    const starting = startingOn(nodeOf(update));
    const ended = isUnchanged ? before.filter((claim) => !after.has(claim) && claim !== starting) : before;
    if (old !== undefined) this.#tenures.addEnded(ended, old, nowMs);
    for (const claim of before) if (!after.has(claim)) this.#tenures.set(claim, path, undefined);
    for (const claim of after) this.#tenures.set(claim, path, next);
    this.#countPodNetworks(old, -1);
    this.#countPodNetworks(next, 1);
    if (after.has(starting)) this.#lastPodStartMs = Math.max(this.#lastPodStartMs, createdAtMs);
    else if (endpointOf(next) !== undefined) [this.#samplePodNet] = after;

    // A short-lived pod can finish before its status has an address. Address ownership has not checked this claim.
    if (old === undefined || before[0] !== starting) return;
    for (const net of hostNets(finalAddresses)) {
      const holders = [net, `node ${net}`].flatMap((claim) => this.#tenures.holdersOf(claim));
      if (this.#mayBePod(net) && holders.every((holder) => nodeOf(holder) === nodeOf(old)))
        this.#tenures.addEnded([net], old, nowMs);
    }
  }

  #countPodNetworks(update: Update | undefined, change: 1 | -1): void {
    const networks = (update && claimsOf(update.key, update.value)?.podNetworks) ?? [];
    for (const cidr of networks.flatMap((text) => parseCidr(text) ?? [])) {
      const count = (this.#podNetworks.get(cidr) ?? 0) + change;
      if (count > 0) this.#podNetworks.set(cidr, count);
      else this.#podNetworks.delete(cidr);
    }
  }

  #isInPodNetwork(net: string | undefined): boolean {
    const cidr = parseCidr(net ?? "");
    return cidr !== undefined && this.#podNetworks.lookup(cidr) !== undefined;
  }

  #mayBePod(net: string): boolean {
    return this.#isInPodNetwork(net) || !this.#isInPodNetwork(this.#samplePodNet);
  }

  #during(claim: string, { fromMs, toMs }: NameLookup): Tenure[] {
    return this.#tenures
      .of(claim)
      .filter(({ update, untilMs }) => untilMs >= fromMs && (update.createdAtMs ?? 0) <= toMs);
  }

  #nodesAt(net: string, lookup: NameLookup): ReadonlySet<string> {
    return new Set(this.#during(`node ${net}`, lookup).map(({ update }) => nodeOf(update)));
  }

  #serviceAt(address: string, lookup: NameLookup): FlowName {
    const { protocol, port } = lookup.service ?? {};
    const namesAt = (claim: string, field: "port" | "nodePort"): string[] =>
      this.#during(claim, lookup).flatMap(({ update }) => {
        const { metadata, spec } = update.value as ServiceResource;
        const ports = spec?.ports?.filter((each) => (each.protocol ?? "TCP").toLowerCase() === protocol);
        return ports?.some((each) => each[field] === port) ? `${metadata.namespace}/${metadata.name}` : [];
      });
    const candidates = TRANSLATED_USES.map((use) =>
      use === "nodePorts" ? namesAt(`${use} :${port}`, "nodePort") : namesAt(`${use} ${address}`, "port"),
    );
    const [service, rival] = new Set(candidates.find(({ length }) => length > 0));
    return service === undefined || rival !== undefined ? {} : { service };
  }

  #podPeer(update: Update, address: string): FlowPeer {
    const key = update.key as WorkloadEndpointKey;
    const profile = this.#tenures.of(NAMESPACE_PROFILE_PREFIX + key.workload.split("/")[0]).at(-1)?.update.value;
    const inherited = (profile as ProfileResource | undefined)?.spec?.labelsToApply;
    return workloadPeer(key, update.value as WorkloadEndpoint, address, inherited);
  }
}

function isTracked(key: Key): boolean {
  if (key.type !== "Resource") return ["WorkloadEndpoint", "HostEndpoint", "IPPool"].includes(key.type);
  if (key.kind === "Profile") return key.name.startsWith(NAMESPACE_PROFILE_PREFIX);
  return key.kind === "Node" || key.kind === "KubernetesService";
}

/** Returns the names under which a value is found. A pod's are its /32 and /128 CIDRs. */
function claimsIn(key: Key, value: unknown): readonly string[] {
  if (value === undefined) return [];
  if (key.type === "WorkloadEndpoint") {
    const endpoint = value as WorkloadEndpoint;
    // A tenant can write any address in the annotations of CNI plugins, but only the pod's node writes an early one.
    const nets = hasUnconfirmedAddresses(endpoint) && !hasEarlyAddresses(endpoint) ? [] : workloadNets(endpoint);
    return nets.length > 0 ? nets : [startingOn(key.hostname)];
  }
  const atNode = (...lists: (readonly string[])[]): string[] => hostNets(...lists).map((net) => `node ${net}`);
  if (key.type === "HostEndpoint") {
    const { expected_ipv4_addrs, expected_ipv6_addrs } = value as HostEndpoint;
    return atNode(expected_ipv4_addrs, expected_ipv6_addrs);
  }
  if (key.type === "Resource" && key.kind === "Profile") return [key.name];
  if (key.type === "Resource" && key.kind === "KubernetesService")
    return TRANSLATED_USES.flatMap((use) =>
      serviceAddresses(value as ServiceResource, use).map((at) => `${use} ${at}`),
    );
  const { nodeAddresses = [], podNetworks = [] } = claimsOf(key, value) ?? {};
  return [...atNode(nodeAddresses), ...podNetworks.map((net) => `pods ${net}`)];
}

function nodeOf({ key }: Update): string {
  if ("hostname" in key) return key.hostname;
  return key.type === "Resource" ? key.name : "";
}

function endpointOf({ key, value }: Update): WorkloadEndpoint | undefined {
  return key.type === "WorkloadEndpoint" ? (value as WorkloadEndpoint | undefined) : undefined;
}

function isSameObject(a: Update, b: Update): boolean {
  return a.path === b.path && b.value !== undefined && endpointOf(a)?.uid_hash === endpointOf(b)?.uid_hash;
}

/** Returns the version that was current at a time, or else the last one. */
function versionAt(tenures: readonly Tenure[], atMs: number): Update | undefined {
  return (tenures.find(({ untilMs }) => untilMs >= atMs) ?? tenures.at(-1))?.update;
}

/** Returns whether the tenures include both ends of a period, whose times are approximate. */
function covers(tenures: readonly Tenure[], { fromMs, toMs }: NameLookup): boolean {
  return (
    tenures.some(({ update }) => (update.createdAtMs ?? 0) <= fromMs + SETTLE_MS) &&
    tenures.some(({ untilMs }) => untilMs >= toMs - SETTLE_MS)
  );
}
