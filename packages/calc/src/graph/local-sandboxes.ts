import { memoizeByIdentity, must, setOrDelete } from "@bulrush/base";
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
export function isPodOf({ uid }: Sandbox, { uid_hash }: WorkloadEndpoint): boolean {
  return uid === "" || uid_hash === undefined || uid_hash === uidHash(uid);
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
 * Invariant: `#forwarded` has the value that the next stage holds for each local workload.
 */
export class LocalSandboxes {
  readonly #hostname: string;
  readonly #forward: (update: Update) => void;
  /** The local endpoints as the datastore has them, by key path. */
  readonly #endpoints = new Map<string, Endpoint>();
  readonly #forwarded = new Map<string, WorkloadEndpoint>();
  /** A flush visits every sandbox, although few have changed. */
  readonly #derive = memoizeByIdentity((sandbox: Sandbox) => derive(sandbox, this.#hostname));
  /** The endpoint that each sandbox had at the last flush, by UID. */
  #lastEndpoints = new Map<string, WorkloadEndpoint>();
  #sandboxes: readonly Sandbox[] = [];
  #matched: readonly MatchedSandbox[] = [];
  #scope: Scope | undefined;
  #isDirty = false;

  constructor(hostname: string, forward: (update: Update) => void) {
    this.#hostname = hostname;
    this.#forward = forward;
  }

  /** Passes a datastore update on. While the host has sandboxes, updates of local workloads wait for `flush`. */
  onUpdate(update: Update): void {
    const { key, path } = update;
    if (key.type === "Scope") {
      this.#scope = update.value as Scope | undefined;
      this.#isDirty ||= this.#sandboxes.length > 0;
    }
    if (key.type !== "WorkloadEndpoint") return this.#forward(update);
    const value = update.value as WorkloadEndpoint | undefined;
    const usable = isPendingEndpoint(update) ? undefined : value;
    if (key.hostname === this.#hostname) {
      const isPod = key.orchestrator === "k8s";
      if (value === undefined) this.#endpoints.delete(path);
      else this.#endpoints.set(path, { value, nets: workloadNets(value), isPending: usable === undefined, isPod });
      this.#isDirty ||= this.#sandboxes.length > 0;
      if (this.#isDirty) return;
      setOrDelete(this.#forwarded, path, usable);
    }
    this.#forward(usable === value ? update : { ...update, value: undefined });
  }

  set(sandboxes: readonly Sandbox[]): void {
    this.#sandboxes = sandboxes;
    this.#isDirty = true;
  }

  /** Passes the changed local endpoints on. Returns the sandboxes and their state, if either has changed. */
  flush(): readonly MatchedSandbox[] | undefined {
    if (!this.#isDirty) return undefined;
    this.#isDirty = false;
    const sandboxes = this.#podSandboxes();
    const takenNets = new Set(sandboxes.flatMap((sandbox) => this.#derive(sandbox).nets));
    const takenInterfaces = new Set(sandboxes.map((sandbox) => sandbox.interface));
    const desired = new Map<string, WorkloadEndpoint>();
    const owners = new Map<string, number>();
    for (const [path, { isPending, nets, value }] of this.#endpoints) {
      for (const net of nets) owners.set(net, (owners.get(net) ?? 0) + 1);
      const isReplaced = takenInterfaces.has(value.name) || nets.some((net) => takenNets.has(net));
      if (!isReplaced && !isPending) desired.set(path, value);
    }

    const bound = new Set<string>();
    const lastEndpoints = this.#lastEndpoints;
    this.#lastEndpoints = new Map();
    const matched = sandboxes.map((sandbox): MatchedSandbox => {
      const { confirm, nets, path } = this.#derive(sandbox);
      const known = this.#endpoints.get(path);
      const own = known !== undefined && isPodOf(sandbox, known.value) ? known : undefined;
      const mayHaveEndpoint = own === undefined ? sandbox.isMirrorPodDue : !hasDisputedAddresses(own.value);
      if (bound.has(path) || !mayHaveEndpoint) return { ...sandbox, endpoint: "none", isPublished: false };
      bound.add(path);
      const value = own?.value ?? lastEndpoints.get(sandbox.uid);
      if (value !== undefined) this.#lastEndpoints.set(sandbox.uid, value);
      if (own === undefined && this.#scope?.namespaces.includes(namespaceOf(sandbox)) === false)
        return { ...sandbox, endpoint: "none", isPublished: false };
      desired.set(path, confirm(value ?? syntheticEndpoint(sandbox)));
      if (own === undefined && value !== undefined) return { ...sandbox, endpoint: "datastore", isPublished: false };
      // No other node can learn a synthetic endpoint. It is enough that none takes it for a previous pod.
      if (own === undefined)
        return { ...sandbox, endpoint: "synthetic", isPublished: !nets.some((net) => owners.has(net)) };
      // The kubelet reports only the first address of each family.
      const isStreamed = own.nets.length > 0 && own.nets.every((net) => nets.includes(net));
      const isContestedLocally = nets.some((net) => (owners.get(net) ?? 0) > (own.nets.includes(net) ? 1 : 0));
      const isContested = isContestedLocally || hasContestedAddresses(own.value);
      const isPublished = !isContested && (isStreamed || !canPublish(sandbox, own));
      return { ...sandbox, endpoint: "datastore", isPublished };
    });

    this.#send(desired);
    if (sameValue(matched, this.#matched)) return undefined;
    this.#matched = matched;
    return matched;
  }

  /**
   * Returns the sandboxes, except those of other containers, whose endpoints the dataplane finds by address. Removing
   * such an endpoint would leave its container without policy. Podman records a container as a pod without a UID.
   */
  #podSandboxes(): Sandbox[] {
    const declaredNets = new Set(this.#endpoints.values().flatMap(({ isPod, nets }) => (isPod ? [] : nets)));
    const withUid = new Set(this.#sandboxes.flatMap(({ uid, workload }) => (uid === "" ? [] : workload)));
    return this.#sandboxes.filter((sandbox) => {
      const { nets, path } = this.#derive(sandbox);
      const hasEndpoint = this.#endpoints.has(path);
      if (sandbox.uid === "") return hasEndpoint && !withUid.has(sandbox.workload);
      return hasEndpoint || !nets.some((net) => declaredNets.has(net));
    });
  }

  #send(desired: ReadonlyMap<string, WorkloadEndpoint>): void {
    for (const path of new Set([...this.#forwarded.keys(), ...desired.keys()])) {
      const value = desired.get(path);
      if (sameValue(this.#forwarded.get(path), value)) continue;
      setOrDelete(this.#forwarded, path, value);
      this.#forward({ key: must(parseKey(path), path), path, value, revision: "", type: "unknown" });
    }
  }
}

/** The values that depend only on a sandbox. */
interface Derived {
  /** The key path of the pod's endpoint. */
  readonly path: string;
  readonly nets: readonly string[];
  /** Returns an endpoint with the addresses of all the sandbox's veths, as the same object for the same argument. */
  readonly confirm: (value: WorkloadEndpoint) => WorkloadEndpoint;
}

function derive({ addresses, otherVeths, workload }: Sandbox, hostname: string): Derived {
  const allNets = hostNets(addresses, otherVeths?.addresses ?? []);
  return {
    path: formatKey({ type: "WorkloadEndpoint", hostname, orchestrator: "k8s", workload, endpoint: "eth0" }),
    nets: hostNets(addresses),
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
