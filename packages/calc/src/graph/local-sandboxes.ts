import { addMember, memoizeByIdentity, must, removeMember, setOrDelete } from "@bulrush/base";
import {
  CONTESTED_ADDRESSES_ANNOTATION,
  formatKey,
  hasContestedAddresses,
  hasDisputedAddresses,
  hasEarlyAddresses,
  isPendingEndpoint,
  NAMESPACE_LABEL,
  NAMESPACE_PROFILE_PREFIX,
  ORCHESTRATOR_LABEL,
  parseKey,
  sameValue,
  type Scope,
  uidHash,
  UNCONFIRMED_ADDRESSES_ANNOTATION,
  type Update,
  type WorkloadEndpoint,
} from "@bulrush/model";
import type { MatchedSandbox, Sandbox } from "@bulrush/proto";
import { hostNets, workloadNets } from "../sets/nets.ts";

interface Endpoint {
  readonly value: WorkloadEndpoint;
  readonly nets: readonly string[];
  readonly isPending: boolean;
  readonly isPod: boolean;
}

/** Returns whether a sandbox belongs to the pod of this endpoint, given that their names are equal. */
export function isPodOf({ uid }: Pick<Sandbox, "uid">, { uid_hash }: WorkloadEndpoint): boolean {
  return uid === "" || uid_hash === undefined || uid_hash === uidHash(uid);
}

/** Returns whether a UID is that of a static pod. The kubelet derives those from a hash; the API server uses UUIDs. */
export function isStaticUid(uid: string): boolean {
  return /^[0-9a-f]{32}$/.test(uid);
}

/**
 * Gives local pods the addresses that the container runtime recorded, which it does before the datastore has them.
 *
 * - A pod that has a sandbox gets the sandbox's addresses, unless another node owns the address in its status.
 *   It also gets those of its other veths, so that selectors match it there. Only this node can reach them.
 * - A local endpoint is removed while its address or interface belongs to another pod's sandbox.
 * - A static pod without a mirror pod gets a synthetic endpoint. If its mirror pod was deleted, it keeps that pod's
 *   endpoint instead, so that policies still select it. This is the only dependence on earlier updates.
 *   On a scoped stream, it has neither until the scope covers its namespace, because its policies may be missing.
 * - The sandbox of a container that is not a Kubernetes pod is ignored.
 * - Any other endpoint without addresses, local or remote, is removed.
 *
 * Invariant: `#forwarded` has the value that the next stage holds for each local workload. It and `#matches` are
 * current for every key path that is not in `#dirty` and shares no address or interface with one that is.
 */
export class LocalSandboxes {
  readonly #hostname: string;
  readonly #forward: (update: Update) => void;
  /** The local endpoints as the datastore has them, by key path. */
  readonly #endpoints = new Map<string, Endpoint>();
  readonly #forwarded = new Map<string, WorkloadEndpoint>();
  readonly #derive = memoizeByIdentity((sandbox: Sandbox) => derive(sandbox, this.#hostname));
  /** The key paths of the endpoints, and the sandboxes, that have each CIDR or interface name. */
  readonly #claims = { endpoints: new Map<string, Set<string>>(), sandboxes: new Map<string, Set<Sandbox>>() };
  /** The endpoint that the sandbox of each key path had at the last flush. */
  readonly #lastEndpoints = new Map<string, { readonly uid: string; readonly value: WorkloadEndpoint }>();
  readonly #matches = new Map<Sandbox, MatchedSandbox>();
  /** The key paths to resolve in the next flush. */
  readonly #dirty = new Set<string>();
  #sandboxes: ReadonlySet<Sandbox> = new Set();
  /** The sandboxes of each key path, in the order of `#sandboxes`. */
  #sandboxesAt = new Map<string, Sandbox[]>();
  #matched: readonly MatchedSandbox[] = [];
  #scope: Scope | undefined;

  constructor(hostname: string, forward: (update: Update) => void) {
    this.#hostname = hostname;
    this.#forward = forward;
  }

  /** Passes a datastore update on. While the host has sandboxes, updates of local workloads wait for `flush`. */
  onUpdate(update: Update): void {
    const { key, path } = update;
    if (key.type === "Scope") {
      this.#scope = update.value as Scope | undefined;
      for (const each of this.#sandboxesAt.keys()) this.#dirty.add(each);
    }
    if (key.type !== "WorkloadEndpoint") return this.#forward(update);
    const value = update.value as WorkloadEndpoint | undefined;
    const usable = isPendingEndpoint(update) ? undefined : value;
    if (key.hostname === this.#hostname) {
      const isPod = key.orchestrator === "k8s";
      this.#setEndpoint(path, value && { value, nets: workloadNets(value), isPending: usable === undefined, isPod });
      if (this.#sandboxes.size + this.#dirty.size > 0) {
        this.#dirty.add(path);
        return;
      }
      setOrDelete(this.#forwarded, path, usable);
    }
    this.#forward(usable === value ? update : { ...update, value: undefined });
  }

  #setEndpoint(path: string, endpoint: Endpoint | undefined): void {
    const before = claimsOf(this.#endpoints.get(path));
    const after = claimsOf(endpoint);
    setOrDelete(this.#endpoints, path, endpoint);
    for (const claim of before) removeMember(this.#claims.endpoints, claim, path);
    for (const claim of after) addMember(this.#claims.endpoints, claim, path);
    for (const claim of [...before, ...after])
      for (const sandbox of this.#claims.sandboxes.get(claim) ?? []) this.#dirty.add(this.#derive(sandbox).path);
  }

  /** Replaces the sandboxes. One that is the same object as before causes no work. */
  set(sandboxes: readonly Sandbox[]): void {
    const previous = this.#sandboxes;
    this.#sandboxes = new Set(sandboxes);
    this.#sandboxesAt = Map.groupBy(sandboxes, (sandbox) => this.#derive(sandbox).path);
    for (const sandbox of previous.symmetricDifference(this.#sandboxes)) {
      const { claims, path } = this.#derive(sandbox);
      const updateMember = previous.has(sandbox) ? removeMember : addMember;
      for (const claim of claims) updateMember(this.#claims.sandboxes, claim, sandbox);
      this.#matches.delete(sandbox);
      this.#dirty.add(path);
      this.#touchRivalsOf(sandbox);
    }
    // The order of a pod's sandboxes decides which one gets its endpoint.
    if (this.#sandboxesAt.size === sandboxes.length) return;
    for (const [path, own] of this.#sandboxesAt) if (own.length > 1) this.#dirty.add(path);
  }

  /** Marks the endpoints that have a sandbox's address or interface. */
  #touchRivalsOf(sandbox: Sandbox): void {
    for (const claim of this.#derive(sandbox).claims)
      for (const path of this.#claims.endpoints.get(claim) ?? []) this.#dirty.add(path);
  }

  /** Passes the changed local endpoints on. Returns the sandboxes and their state, if either has changed. */
  flush(): readonly MatchedSandbox[] | undefined {
    if (this.#dirty.size === 0) return undefined;
    // A change may have decided whether a sandbox is a pod's, and thereby whether it displaces other endpoints.
    for (const path of this.#dirty)
      for (const sandbox of this.#sandboxesAt.get(path) ?? []) this.#touchRivalsOf(sandbox);
    // An endpoint gives up its address before another gets it.
    const paths = [...this.#dirty.intersection(this.#forwarded), ...this.#dirty.difference(this.#forwarded)];
    this.#dirty.clear();
    for (const path of paths) this.#send(path, this.#resolve(path));

    const matched = [...this.#sandboxes]
      .map((sandbox) => this.#matches.get(sandbox))
      .filter((each) => each !== undefined);
    if (sameValue(matched, this.#matched)) return undefined;
    this.#matched = matched;
    return matched;
  }

  /** Matches the sandboxes of a key path, and returns the endpoint that the next stage should have there. */
  #resolve(path: string): WorkloadEndpoint | undefined {
    const known = this.#endpoints.get(path);
    const last = this.#lastEndpoints.get(path);
    this.#lastEndpoints.delete(path);
    let desired = known === undefined || known.isPending || this.#isDisplaced(known) ? undefined : known.value;
    let isBound = false;
    for (const sandbox of this.#sandboxesAt.get(path) ?? []) {
      this.#matches.delete(sandbox);
      if (!this.#isPodSandbox(sandbox)) continue;
      this.#matches.set(sandbox, { ...sandbox, endpoint: "none", isPublished: false });
      const own = known !== undefined && isPodOf(sandbox, known.value) ? known : undefined;
      const mayHaveEndpoint = own === undefined ? sandbox.isMirrorPodDue : !hasDisputedAddresses(own.value);
      if (isBound || !mayHaveEndpoint) continue;
      isBound = true;
      const value = own?.value ?? (last?.uid === sandbox.uid ? last.value : undefined);
      if (value !== undefined) this.#lastEndpoints.set(path, { uid: sandbox.uid, value });
      if (own === undefined && this.#scope?.namespaces.includes(namespaceOf(sandbox)) === false) continue;
      desired = this.#derive(sandbox).confirm(value ?? syntheticEndpoint(sandbox));
      const endpoint = value === undefined ? "synthetic" : "datastore";
      const isPublishedSynthetic = value === undefined && !this.#isContested(sandbox);
      const isPublished = own === undefined ? isPublishedSynthetic : this.#isPublished(sandbox, own);
      this.#matches.set(sandbox, { ...sandbox, endpoint, isPublished });
    }
    return desired;
  }

  #isDisplaced(endpoint: Endpoint): boolean {
    const rivals = claimsOf(endpoint).flatMap((claim) => [...(this.#claims.sandboxes.get(claim) ?? [])]);
    return rivals.some((sandbox) => this.#isPodSandbox(sandbox));
  }

  #isPublished(sandbox: Sandbox, own: Endpoint): boolean {
    const { nets, path } = this.#derive(sandbox);
    // The kubelet reports only the first address of each family.
    const isStreamed = own.nets.length > 0 && own.nets.every((net) => nets.includes(net));
    const isContested = this.#isContested(sandbox, path) || hasContestedAddresses(own.value);
    return !isContested && (isStreamed || !canPublish(sandbox, own));
  }

  /**
   * Returns true if a local endpoint, other than the one at `ownPath`, has an address of the sandbox. No other node can
   * learn a synthetic endpoint, so for that it is enough that none takes it for a previous pod.
   */
  #isContested(sandbox: Sandbox, ownPath?: string): boolean {
    return this.#ownersOfAddresses(sandbox).some((path) => path !== ownPath);
  }

  /** Returns the key paths of the local endpoints that have an address of the sandbox. */
  #ownersOfAddresses(sandbox: Sandbox): string[] {
    return this.#derive(sandbox).nets.flatMap((net) => [...(this.#claims.endpoints.get(net) ?? [])]);
  }

  /**
   * Returns false for the sandbox of another container, whose endpoint the dataplane finds by address. Removing such an
   * endpoint would leave its container without policy. Podman records a container as a pod without a UID.
   */
  #isPodSandbox(sandbox: Sandbox): boolean {
    const { path } = this.#derive(sandbox);
    const hasEndpoint = this.#endpoints.has(path);
    if (sandbox.uid === "") return hasEndpoint && this.#sandboxesAt.get(path)?.every(({ uid }) => uid === "") === true;
    return hasEndpoint || this.#ownersOfAddresses(sandbox).every((owner) => this.#endpoints.get(owner)?.isPod);
  }

  #send(path: string, value: WorkloadEndpoint | undefined): void {
    if (sameValue(this.#forwarded.get(path), value)) return;
    setOrDelete(this.#forwarded, path, value);
    this.#forward({ key: must(parseKey(path), path), path, value, revision: "", type: "unknown" });
  }
}

/** Returns an endpoint's CIDRs and interface name. */
function claimsOf(endpoint: Endpoint | undefined): string[] {
  return endpoint === undefined ? [] : [...endpoint.nets, endpoint.value.name];
}

/** The values that depend only on a sandbox. */
interface Derived {
  /** The key path of the pod's endpoint. */
  readonly path: string;
  readonly nets: readonly string[];
  /** The CIDRs and the interface name. */
  readonly claims: readonly string[];
  /** Returns an endpoint with the addresses of all the sandbox's veths, as the same object for the same argument. */
  readonly confirm: (value: WorkloadEndpoint) => WorkloadEndpoint;
}

function derive({ addresses, interface: veth, otherVeths, workload }: Sandbox, hostname: string): Derived {
  const nets = hostNets(addresses);
  const allNets = hostNets(addresses, otherVeths?.addresses ?? []);
  return {
    path: formatKey({ type: "WorkloadEndpoint", hostname, orchestrator: "k8s", workload, endpoint: "eth0" }),
    nets,
    claims: [...nets, veth],
    confirm: memoizeByIdentity((value: WorkloadEndpoint) => withNets(value, allNets)),
  };
}

/**
 * Returns false if the agent may not write a pod's early addresses, or Typha has removed them. Such a pod must not wait
 * for its status instead, because the kubelet reports that only after the postStart hooks, which may need the network.
 */
function canPublish({ isUnpublishable }: Sandbox, { isPending, value }: Endpoint): boolean {
  const isRefused = isPending && hasEarlyAddresses(value);
  return !isUnpublishable && !isRefused;
}

/** Returns the endpoint with the addresses that the runtime recorded, which confirms them. */
function withNets(value: WorkloadEndpoint, nets: readonly string[]): WorkloadEndpoint {
  const annotations = new Map(value.annotations);
  annotations.delete(UNCONFIRMED_ADDRESSES_ANNOTATION);
  annotations.delete(CONTESTED_ADDRESSES_ANNOTATION);
  return {
    ...value,
    annotations,
    ipv4_nets: nets.filter((net) => !net.includes(":")),
    ipv6_nets: nets.filter((net) => net.includes(":")),
  };
}

function namespaceOf({ workload }: Sandbox): string {
  return workload.split("/", 1)[0] ?? "";
}

function syntheticEndpoint(sandbox: Sandbox): WorkloadEndpoint {
  const namespace = namespaceOf(sandbox);
  return {
    state: "active",
    name: sandbox.interface,
    profile_ids: [NAMESPACE_PROFILE_PREFIX + namespace],
    ipv4_nets: [],
    ipv6_nets: [],
    labels: new Map([
      [NAMESPACE_LABEL, namespace],
      [ORCHESTRATOR_LABEL, "k8s"],
    ]),
  };
}
