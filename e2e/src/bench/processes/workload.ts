/**
 * The synthetic clusters of the `processes` and `scale` benchmarks, as the objects that an API server stores in etcd.
 */
import { createHash } from "node:crypto";
import { must, seededRandom } from "@bulrush/base";
import { pod as podObject, podAddress } from "@bulrush/datastore/bench";
import { kubeletStatus } from "./kubelet-status.ts";

export interface ClusterSize {
  /** Number of namespaces in the uniform mix. Other mixes have the same number of pods. */
  readonly namespaces: number;
  readonly nodes: number;
  /** Number of pods on the measured node. */
  readonly localPods: number;
}

export type SizeName = "small" | "hundred" | "large" | "thousand" | "tenth" | "full";

/** `full` is the largest cluster that Kubernetes supports: 5,000 nodes and 150,000 pods. */
export const SIZES: Readonly<Record<SizeName, ClusterSize>> = {
  small: { namespaces: 2, nodes: 5, localPods: 30 },
  // The `pressure` benchmark starts its own local pods.
  hundred: { namespaces: 40, nodes: 100, localPods: 0 },
  large: { namespaces: 200, nodes: 250, localPods: 100 },
  thousand: { namespaces: 400, nodes: 1000, localPods: 100 },
  tenth: { namespaces: 200, nodes: 500, localPods: 100 },
  full: { namespaces: 2000, nodes: 5000, localPods: 100 },
};

/** The shape of a namespace in the uniform mix. */
export const APPS = 5;
export const PODS_PER_APP = 15;
export const POLICIES_PER_NAMESPACE = 5;
const BLOCK_ADDRESSES = 64;
/** Each node has room for two IPAM blocks. The first address is its tunnel address. */
export const NODE_ADDRESSES: number = 2 * BLOCK_ADDRESSES;
export const CALICO = "crd.projectcalico.org/v1";

/** The measured node is node number 0. */
export const nodeName = (node: number): string => `node-${node}`;
export const nodeAddress = (node: number): string => `192.168.${node >> 7}.${1 + (node & 127)}`;

/** Returns the numbers of objects in a cluster with the uniform mix. */
export function countsOf({ nodes, namespaces }: ClusterSize): Readonly<Record<"nodes" | "pods" | "policies", number>> {
  return { nodes, pods: namespaces * APPS * PODS_PER_APP, policies: namespaces * POLICIES_PER_NAMESPACE };
}

/** An etcd key with its object, or with undefined to delete it. */
export type Write = readonly [key: string, object: object | undefined];

export const deletionOf = ([key]: Write): Write => [key, undefined];

export interface Pod {
  /** The offset of the pod's address in the IP pool. */
  readonly offset: number;
  readonly address: string;
  readonly node: number;
  readonly namespace: string;
  readonly app: string;
  /** The number of the app in the whole cluster. */
  readonly appNumber: number;
  readonly name: string;
  /** Defaults to a UID that is derived from the address. */
  readonly uid?: string;
}

export interface App {
  readonly namespace: string;
  readonly app: string;
  readonly replicas: number | "one per node";
  readonly hasService: boolean;
}

/** The workloads of a cluster. */
export interface Mix {
  readonly apps: readonly App[];
  /** The Namespaces, ServiceAccounts and NetworkPolicies. */
  readonly objects: readonly Write[];
  /** A namespace whose pods every node admits. */
  readonly admittedNamespace: string;
}

/** A cluster that runs a mix. Pods are spread over the nodes at random, except for those of DaemonSets. */
export class Workload {
  readonly size: ClusterSize;
  /** The pods with which the cluster starts. */
  readonly pods: readonly Pod[];
  readonly policyCount: number;
  /** A namespace whose pods the measured node admits. */
  readonly admittedNamespace: string;
  readonly #mix: Mix;
  /** The pods that `addSuccessor` has created. */
  readonly #successors: Pod[] = [];
  readonly #deleted = new Set<Pod>();
  /** The pods of each app that has a Service, by the app's number. */
  readonly #byService: ReadonlyMap<number, Pod[]>;
  readonly #byBlock: ReadonlyMap<number, Pod[]>;
  #statusReports = 0;
  #annotations = 0;

  constructor(size: ClusterSize, mix: Mix) {
    this.size = size;
    this.#mix = mix;
    this.policyCount = mix.objects.filter(([key]) => key.startsWith("/registry/networkpolicies/")).length;
    this.admittedNamespace = mix.admittedNamespace;
    const used = new Map<number, number>();
    const names = new Set<string>();
    this.pods = schedule(size, mix.apps).map(({ appNumber, node }) => {
      used.set(node, (used.get(node) ?? 0) + 1);
      const offset = node * NODE_ADDRESSES + (used.get(node) ?? 0);
      const { namespace, app } = must(mix.apps[appNumber], "an app");
      const pod = { offset, address: podAddress(offset), node, namespace, app, appNumber };
      // Generated names have a 20-bit suffix, which can repeat within an app.
      const generated = objectOf(pod).metadata.name;
      const name = names.has(generated) ? `${generated}-${offset}` : generated;
      names.add(name);
      return { ...pod, name };
    });
    const served = this.pods.filter(({ appNumber }) => mix.apps[appNumber]?.hasService);
    this.#byService = Map.groupBy(served, ({ appNumber }) => appNumber);
    this.#byBlock = Map.groupBy(this.pods, blockOf);
  }

  /** Returns every object of the cluster. */
  *all(): Generator<Write, undefined> {
    yield poolObject();
    for (let node = 0; node < this.size.nodes; node++) yield nodeObject(node);
    yield* this.#mix.objects;
    for (const app of this.#mix.apps) if (app.hasService) yield serviceObject(app);
    for (const pod of this.pods) yield this.podWrite(pod);
    for (const [pod] of this.#byService.values()) yield this.#slice(must(pod, "a pod"));
    for (const block of this.#byBlock.keys()) yield this.#block(block);
  }

  /**
   * Deletes a pod, or recreates it. Returns the writes of the pod, its EndpointSlice if it has one, and its IPAM
   * block, in that order.
   */
  toggle(pod: Pod): readonly Write[] {
    if (!this.#deleted.delete(pod)) this.#deleted.add(pod);
    return this.fullEvent(pod);
  }

  /** Creates a pod of `sibling`'s app, with the node and the address of a deleted pod. */
  addSuccessor(deleted: Pod, sibling: Pod): Pod {
    const { namespace, app, appNumber } = sibling;
    const name = `${app}-successor-${this.#successors.length}`;
    const pod = { ...deleted, namespace, app, appNumber, name, uid: uidOf(name) };
    this.#successors.push(pod);
    this.#byService.get(appNumber)?.push(pod);
    this.#byBlock.get(blockOf(pod))?.push(pod);
    return pod;
  }

  isRunning(pod: Pod): boolean {
    return !this.#deleted.has(pod);
  }

  runningRemotePods(): Pod[] {
    return this.#running([...this.pods, ...this.#successors]).filter(({ node }) => node !== 0);
  }

  /** Returns a running remote pod that the measured node admits. */
  admittedPod(): Pod {
    const pod = this.runningRemotePods().find(({ namespace }) => namespace === this.admittedNamespace);
    return must(pod, "a remote pod that the node admits");
  }

  /** Returns a write of a running pod that changes only its conditions, which no policy reads. `serial` makes it unique. */
  touch(pod: Pod, serial: number): Write {
    const [key, object] = this.podWrite(pod);
    const { status } = object as { readonly status: { readonly conditions: readonly object[] } };
    const lastTransitionTime = timeOf(serial);
    const conditions = status.conditions.map((condition) => ({ ...condition, lastTransitionTime }));
    return [key, { ...object, status: { ...status, conditions } }];
  }

  /** Returns the write of another node's status in which only the time of the heartbeat is new. */
  nextStatusReport(): Write {
    const serial = ++this.#statusReports;
    const node = 1 + (serial % (this.size.nodes - 1));
    return nodeObject(node, serial);
  }

  /** Returns a write that changes only an annotation: of a Namespace, a ServiceAccount and a Service in turn. */
  nextAnnotation(): Write {
    const serial = ++this.#annotations;
    const apps = this.#mix.apps.filter(({ hasService }) => hasService);
    const app = must(apps[(serial * APPS) % apps.length], "an app");
    const candidates = [...namespaceObjects(app.namespace), serviceObject(app)];
    const [key, object] = must(candidates[serial % candidates.length], "an object");
    const { metadata } = object as { readonly metadata: Metadata };
    const annotations = { "example.com/reconciled-at": timeOf(serial) };
    return [key, { ...object, metadata: { ...metadata, annotations } }];
  }

  /** Returns the deletions of the IP pool and its blocks, which a cluster with another network plugin lacks. */
  withoutIpam(): readonly Write[] {
    return [...this.#byBlock.keys().map((block) => this.#block(block)), poolObject()].map(deletionOf);
  }

  /** Returns the writes of a pod's present state, like {@link toggle}. */
  fullEvent(pod: Pod): readonly Write[] {
    const slices = this.#byService.has(pod.appNumber) ? [this.#slice(pod)] : [];
    return [this.podWrite(pod), ...slices, this.#block(blockOf(pod))];
  }

  #running(pods: readonly Pod[] = []): Pod[] {
    return pods.filter((pod) => this.isRunning(pod));
  }

  podWrite(pod: Pod): Write {
    return [`/registry/pods/${pod.namespace}/${pod.name}`, this.#deleted.has(pod) ? undefined : objectOf(pod)];
  }

  #slice({ namespace, app, appNumber }: Pod): Write {
    const endpoints = this.#running(this.#byService.get(appNumber)).map(({ address, node, name }) => ({
      addresses: [address],
      conditions: { ready: true, serving: true, terminating: false },
      nodeName: nodeName(node),
      targetRef: { kind: "Pod", namespace, name },
    }));
    const metadata = { namespace, name: app, labels: { "kubernetes.io/service-name": app } };
    const ports = [{ name: "http", protocol: "TCP", port: 8080 }];
    return stored("endpointslices", "discovery.k8s.io/v1", "EndpointSlice", metadata, {
      addressType: "IPv4",
      endpoints,
      ports,
    });
  }

  #block(first: number): Write {
    const node = nodeName(Math.floor(first / NODE_ADDRESSES));
    const owners = new Map<number, object>(
      this.#running(this.#byBlock.get(first)).map(({ offset, namespace, name }) => [
        offset - first,
        {
          handle_id: `k8s-pod-network.${digest("sha256", name)}`,
          secondary: {
            namespace,
            node,
            pod: name,
            timestamp: "2026-10-01 00:00:00.000000000 +0000 UTC",
          },
        },
      ]),
    );
    if (first % NODE_ADDRESSES === 0)
      owners.set(0, { handle_id: `vxlan-tunnel-addr-${node}`, secondary: { node, type: "vxlanTunnelAddress" } });
    const taken = [...owners.keys()];
    const ordinals = Array.from({ length: BLOCK_ADDRESSES }, (_, ordinal) => ordinal);
    const spec = {
      cidr: `${podAddress(first)}/26`,
      affinity: `host:${node}`,
      allocations: ordinals.map((ordinal) => (owners.has(ordinal) ? taken.indexOf(ordinal) : null)),
      unallocated: ordinals.filter((ordinal) => !owners.has(ordinal)),
      attributes: [...owners.values()],
      strictAffinity: false,
    };
    return stored(
      "crd.projectcalico.org/ipamblocks",
      CALICO,
      "IPAMBlock",
      { name: spec.cidr.replaceAll(/[./]/g, "-") },
      { spec },
    );
  }
}

/** Returns the app and the node of every pod. The pods of DaemonSets come last. */
function schedule({ nodes, localPods }: ClusterSize, apps: readonly App[]): { appNumber: number; node: number }[] {
  const random = seededRandom(1);
  const daemonSets = apps.flatMap(({ replicas }, appNumber) => (replicas === "one per node" ? [appNumber] : []));
  const spread = apps
    .flatMap(({ replicas }, appNumber) =>
      replicas === "one per node" ? [] : Array.from({ length: replicas }, () => ({ appNumber, rank: random() })),
    )
    .sort((a, b) => a.rank - b.rank)
    .map(({ appNumber }, position) => ({
      appNumber,
      node: position < localPods - daemonSets.length ? 0 : 1 + (position % (nodes - 1)),
    }));
  const daemons = daemonSets.flatMap((appNumber) => Array.from({ length: nodes }, (_, node) => ({ appNumber, node })));
  return [...spread, ...daemons];
}

/** Builds a pod's object. The workload does not keep these objects, because 150,000 of them need gigabytes. */
function objectOf({ offset, node, namespace, app, appNumber, name, uid }: Omit<Pod, "name"> & Partial<Pod>) {
  const placement = { namespace, app, appNumber, node: nodeName(node), nodeNumber: node, revision: 0 };
  const { metadata, ...rest } = podObject(offset, placement) as { readonly metadata: { readonly name: string } };
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { ...metadata, name: name ?? metadata.name, ...(uid && { uid }), resourceVersion: undefined },
    ...rest,
  };
}

/** Returns an RFC 3339 time that differs for each serial number. */
function timeOf(serial: number): string {
  return new Date(Date.UTC(2026, 10, 1, 0, 0, serial)).toISOString();
}

function blockOf({ offset }: Pod): number {
  return offset - (offset % BLOCK_ADDRESSES);
}

function digest(algorithm: string, text: string): string {
  return createHash(algorithm).update(text).digest("hex");
}

function uidOf(text: string): string {
  return digest("md5", text).replace(/^(.{8})(.{4}).(.{3}).(.{3})/, "$1-$2-4$3-a$4-");
}

interface Metadata {
  readonly name: string;
  readonly namespace?: string;
  readonly labels?: object;
  readonly annotations?: object;
}

/** Returns the write that stores an object under `/registry/DIRECTORY`. */
export function stored(
  directory: string,
  apiVersion: string,
  kind: string,
  metadata: Metadata,
  fields: object = {},
): Write {
  const key = ["/registry", directory, metadata.namespace ?? [], metadata.name].flat().join("/");
  const uid = uidOf(key);
  return [
    key,
    { apiVersion, kind, metadata: { ...metadata, uid, creationTimestamp: "2026-10-01T00:00:00Z" }, ...fields },
  ];
}

function poolObject(): Write {
  const spec = { cidr: "10.64.0.0/12", blockSize: 26, vxlanMode: "Always", ipipMode: "Never", nodeSelector: "all()" };
  return stored("crd.projectcalico.org/ippools", CALICO, "IPPool", { name: "default" }, { spec });
}

function nodeObject(node: number, heartbeat = 0): Write {
  const annotations = {
    "projectcalico.org/IPv4Address": `${nodeAddress(node)}/16`,
    "projectcalico.org/IPv4VXLANTunnelAddr": podAddress(node * NODE_ADDRESSES),
  };
  const addresses = [{ type: "InternalIP", address: nodeAddress(node) }];
  const status = { ...kubeletStatus(timeOf(heartbeat)), addresses };
  const labels = nodeLabels(node);
  return stored("minions", "v1", "Node", { name: nodeName(node), labels, annotations }, { status });
}

/** Returns a Node of a cluster whose network plugin uses pod CIDRs. */
export function nodeWithPodCidr(node: number, podCIDR = `${podAddress(node * NODE_ADDRESSES)}/25`): Write {
  const status = { addresses: [{ type: "InternalIP", address: nodeAddress(node) }] };
  const spec = { podCIDR, podCIDRs: [podCIDR] };
  return stored("minions", "v1", "Node", { name: nodeName(node), labels: nodeLabels(node) }, { spec, status });
}

/** The chart expects an agent on each Linux node, and a rollout would wait for the nodes that have none here. */
function nodeLabels(node: number): object {
  return node === 0 ? { "kubernetes.io/os": "linux" } : {};
}

function serviceObject({ namespace, app }: App): Write {
  const spec = { clusterIP: "None", selector: { app }, ports: [{ name: "http", port: 8080 }] };
  return stored("services/specs", "v1", "Service", { namespace, name: app }, { spec });
}

export const nameLabel = (name: string): object => ({ "kubernetes.io/metadata.name": name });

/** Returns the ingress rules that admit one peer to one port. */
export function admit(peer: object, port: number, protocol = "TCP"): readonly object[] {
  return [{ from: [peer], ports: [{ protocol, port }] }];
}

export function networkPolicy(namespace: string, name: string, spec: object): Write {
  return stored("networkpolicies", "networking.k8s.io/v1", "NetworkPolicy", { namespace, name }, { spec });
}

export function ingressPolicy(namespace: string, name: string, podSelector: object, ingress: readonly object[]): Write {
  return networkPolicy(namespace, name, { podSelector, policyTypes: ["Ingress"], ingress });
}

/** Returns a Namespace and its default ServiceAccount. */
export function namespaceObjects(namespace: string): Write[] {
  return [
    stored("namespaces", "v1", "Namespace", { name: namespace, labels: nameLabel(namespace) }),
    stored("serviceaccounts", "v1", "ServiceAccount", { namespace, name: "default" }),
  ];
}

/** Returns a Namespace, its default ServiceAccount and a policy that denies ingress. */
export function isolatedNamespace(namespace: string): Write[] {
  return [...namespaceObjects(namespace), ingressPolicy(namespace, "deny", {}, [])];
}
