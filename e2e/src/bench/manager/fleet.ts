/** The cluster and the traffic of the `manager` benchmark, as functions of a pod's or node's number. */
import { podAddress } from "@bulrush/datastore/bench";
import { type Resource, uidHash } from "@bulrush/model";
import type { FlowPeer, UploadedFlow } from "@bulrush/proto/flows";
import { MIXES } from "../processes/mixes.ts";
import {
  APPS,
  type ClusterSize,
  countsOf,
  NODE_ADDRESSES,
  nodeAddress,
  nodeName,
  PODS_PER_APP,
} from "../processes/workload.ts";

export const CONNECTIONS_PER_POD = 10;
const NODES_PER_DENIAL = 25;
const PODS_PER_NAMESPACE = APPS * PODS_PER_APP;
/** The two ends never report the same connection. The mix's policies admit the first port for ingress. */
const FIRST_PORTS = { ingress: 8080, egress: 9100 };
const PORTS = [
  { name: "http", protocol: "tcp", port: 8080 },
  { name: "metrics", protocol: "tcp", port: 9090 },
];

/** Writes a number as Kubernetes writes a hash. */
const hashOf = (number: number, length: number): string =>
  String(number)
    .replaceAll(/\d/g, (digit) => "bcdfghjklm".charAt(Number(digit)))
    .padStart(length, "7");

/**
 * The namespaces, apps and policies are those of the uniform mix. Pod number `n` runs on node `n % nodes`, so the
 * replicas of an app are on different nodes.
 */
export class SimulatedFleet {
  readonly size: ClusterSize;
  readonly pods: number;

  constructor(size: ClusterSize) {
    this.size = size;
    this.pods = countsOf(size).pods;
  }

  /** Returns the node at an index of another order. Neighbors by number share namespaces, which real nodes do not. */
  scatteredNode(index: number): number {
    return (index * 137) % this.size.nodes;
  }

  /** Returns every object of the cluster. The pods were created at `createdMs`. */
  *resources(createdMs: number): Generator<Resource, undefined> {
    const creationTimestamp = new Date(createdMs).toISOString().replace(/\.\d+/, "");
    for (const [, object] of MIXES.uniform(this.size).objects) yield object as Resource;
    for (let node = 0; node < this.size.nodes; node++) {
      const spec = { podCIDR: `${podAddress(node * NODE_ADDRESSES)}/25` };
      const status = { addresses: [{ type: "InternalIP", address: nodeAddress(node) }] };
      yield { apiVersion: "v1", kind: "Node", metadata: { name: nodeName(node), creationTimestamp }, spec, status };
    }
    const ports = PORTS.map(({ name, port }) => ({ name, containerPort: port, protocol: "TCP" }));
    for (let number = 0; number < this.pods; number++) {
      const { namespace, pod, labels, node, address } = this.#peer(number);
      const generateName = pod.replace(/\w+$/, "");
      yield {
        apiVersion: "v1",
        kind: "Pod",
        metadata: { namespace, name: pod, generateName, labels, uid: uidOf(number), creationTimestamp },
        spec: { nodeName: node, serviceAccountName: "default", containers: [{ name: "main", ports }] },
        status: { phase: "Running", podIP: address, podIPs: [{ ip: address }] },
      };
    }
  }

  /**
   * Returns the flows of a node's pods in a period. No two flows of the fleet have the same workloads, direction and
   * port. Half stay in their namespace, and half are egress. Some nodes also have a denial.
   */
  flowsOf(node: number, firstMs: number, lastMs: number): UploadedFlow[] {
    const flows: UploadedFlow[] = [];
    for (let number = node; number < this.pods; number += this.size.nodes) {
      const peer = this.#peer(number);
      const own = { address: peer.address, peer, uidHash: uidHash(uidOf(number)) };
      for (let i = 0; i < CONNECTIONS_PER_POD; i++) {
        // Unique among the connections of the pod's app.
        const index = (number % PODS_PER_APP) * CONNECTIONS_PER_POD + i;
        const far = { address: this.#address(this.#farPod(number, index)) };
        const direction = i < CONNECTIONS_PER_POD / 2 ? "egress" : "ingress";
        const [source, destination] = direction === "egress" ? [own, far] : [far, own];
        const policy = `NetworkPolicy/${peer.namespace}/metrics`;
        const by = `NetworkPolicy ${peer.namespace}/metrics ${direction}[0]`;
        flows.push({
          direction,
          source,
          destination,
          ipVersion: 4,
          protocol: "tcp",
          port: FIRST_PORTS[direction] + (number % PODS_PER_APP),
          decision: { verdict: "allow", tier: "default", policy, rule: 0, by },
          count: 1,
          answered: 1,
          firstMs,
          lastMs,
        });
      }
    }
    const [first] = flows;
    if (first !== undefined && node % NODES_PER_DENIAL === 0)
      flows.push({ ...first, port: 22, answered: 0, decision: { ...first.decision, verdict: "deny" } });
    return flows;
  }

  /** Within one port and direction, each connection of an app has another app as its peer. */
  #farPod(number: number, index: number): number {
    const namespace = Math.floor(number / PODS_PER_NAMESPACE);
    const isLocal = Math.floor(index / CONNECTIONS_PER_POD) % 2 === 0;
    const farNamespace = isLocal ? namespace : (namespace + 1 + index) % this.size.namespaces;
    return farNamespace * PODS_PER_NAMESPACE + (index % APPS) * PODS_PER_APP + ((number + 1) % PODS_PER_APP);
  }

  #address(number: number): string {
    const { nodes } = this.size;
    return podAddress((number % nodes) * NODE_ADDRESSES + 2 + Math.floor(number / nodes));
  }

  #peer(number: number) {
    const appNumber = Math.floor(number / PODS_PER_APP);
    const [namespace, app] = [`team-${Math.floor(appNumber / APPS)}`, `app-${appNumber % APPS}`];
    const hash = hashOf(appNumber, 10);
    return {
      kind: "workload",
      name: app,
      namespace,
      address: this.#address(number),
      pod: `${app}-${hash}-${hashOf(number % PODS_PER_APP, 5)}`,
      node: nodeName(number % this.size.nodes),
      labels: {
        app,
        "app.kubernetes.io/component": "web",
        "app.kubernetes.io/name": app,
        "app.kubernetes.io/part-of": namespace,
        "pod-template-hash": hash,
        tier: "backend",
        version: "v1",
      },
      namespaceLabels: { "kubernetes.io/metadata.name": namespace },
      serviceAccount: "default",
      ports: PORTS,
    } satisfies FlowPeer;
  }
}

function uidOf(number: number): string {
  return `${number.toString(16).padStart(8, "0")}-0000-4000-a000-000000000000`;
}
