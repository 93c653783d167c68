import { getOrInsert, putRecent, setOrDelete } from "@bulrush/base";
import { workloadNets } from "@bulrush/calc";
import type { ObservedFlow } from "@bulrush/dataplane";
import {
  NAMESPACE_PROFILE_PREFIX,
  type ProfileResource,
  type StringMap,
  type Update,
  type WorkloadEndpoint,
} from "@bulrush/model";
import type { FlowPeer, UploadedFlow } from "@bulrush/proto/flows";
import { workloadPeer } from "@bulrush/verdict/peer";

/** Enough for the pods that change while their last flows are on the way from the dataplane. */
const MAX_FORMER = 256;

/** Names the ends of flows that are on this node: its pods and the host. Times are in milliseconds, by one clock. */
export class OwnEnds {
  readonly #node: string;
  /** By workload ID, such as `namespace/pod`. */
  readonly #pods = new Map<string, WorkloadEndpoint>();
  /** The previous version of each pod that changed or was deleted, and when that happened. */
  readonly #former = new Map<string, { readonly endpoint: WorkloadEndpoint; readonly untilMs: number }>();
  /** The `labelsToApply` of each namespace's profile. */
  readonly #namespaces = new Map<string, StringMap>();
  /** Lets all flows of a pod share its labels. */
  #peers = new WeakMap<WorkloadEndpoint, FlowPeer>();

  constructor(node: string) {
    this.#node = node;
  }

  /** Whether a local pod has yet to report its address. */
  get isPodStarting(): boolean {
    return this.#pods.values().some((endpoint) => addressesOf(endpoint).length === 0);
  }

  /** Returns the addresses whose local pod has changed. */
  onUpdate({ key, value }: Update, nowMs: number): string[] {
    if (key.type === "Resource" && key.kind === "Profile" && key.name.startsWith(NAMESPACE_PROFILE_PREFIX)) {
      const labels = (value as ProfileResource | undefined)?.spec?.labelsToApply;
      setOrDelete(this.#namespaces, key.name.slice(NAMESPACE_PROFILE_PREFIX.length), labels);
      // The profile leaves the node's scope with its last pod, whose flows still need the labels.
      if (value !== undefined) this.#peers = new WeakMap();
    }
    if (key.type !== "WorkloadEndpoint" || key.hostname !== this.#node) return [];
    const old = this.#pods.get(key.workload);
    const endpoint = value as WorkloadEndpoint | undefined;
    setOrDelete(this.#pods, key.workload, endpoint);
    if (old === undefined) return [];
    // Cache the old version's peer now, while its namespace's labels are still known.
    this.#podPeer(key.workload, old);
    putRecent(this.#former, key.workload, { endpoint: old, untilMs: nowMs }, MAX_FORMER);
    return addressesOf(old);
  }

  /** Returns true if the address now belongs to a local pod other than `workload`. */
  belongsToOtherPod(workload: string, address: string): boolean {
    if (addressesOf(this.#pods.get(workload)).includes(address)) return false;
    return this.#pods.values().some((endpoint) => addressesOf(endpoint).includes(address));
  }

  /**
   * Describes one end of a flow. It has no `peer` unless it is on this node.
   *
   * @param workload The local pod that the dataplane found at that end.
   */
  name(flow: ObservedFlow, side: "source" | "destination", workload: string | undefined): UploadedFlow["source"] {
    const address = flow[side];
    const primary = flow.primary?.[side];
    const end = { address, ...(primary !== undefined && { primary }) };
    if (workload === undefined)
      return flow.hostEnds?.includes(side) ? { ...end, peer: { kind: "node", name: this.#node, address } } : end;
    const former = this.#former.get(workload);
    const isFormer =
      former && flow.firstMs <= former.untilMs && addressesOf(former.endpoint).includes(primary ?? address);
    const endpoint = isFormer ? former.endpoint : (this.#pods.get(workload) ?? former?.endpoint);
    const peer = { ...this.#podPeer(workload, endpoint), address };
    return { ...end, peer, ...(endpoint?.uid_hash !== undefined && { uidHash: endpoint.uid_hash }) };
  }

  #podPeer(workload: string, endpoint: WorkloadEndpoint | undefined): FlowPeer {
    const [namespace = "", pod = workload] = workload.split("/");
    const bare = { kind: "workload", name: pod, namespace, address: "", pod, node: this.#node } as const;
    // A static pod may be missing from the datastore.
    if (endpoint === undefined) return bare;
    return getOrInsert(this.#peers, endpoint, () =>
      workloadPeer({ hostname: this.#node, workload }, endpoint, "", this.#namespaces.get(namespace)),
    );
  }
}

/** Returns the canonical addresses of a pod, without prefix lengths. */
export function addressesOf(endpoint: WorkloadEndpoint | undefined): string[] {
  return workloadNets(endpoint).map((net) => net.slice(0, net.indexOf("/")));
}
