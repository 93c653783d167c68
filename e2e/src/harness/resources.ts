import { CALICO_V3, type Resource } from "@bulrush/model";

interface PodOptions {
  readonly namespace: string;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly node: string;
  readonly ips: readonly string[];
  /** Container ports on which the test harness opens listeners in the pod's network namespace. */
  readonly ports?: readonly { readonly containerPort: number; readonly protocol: string }[];
}

/** Returns a running Pod resource with one container. */
export function runningPod({ node, ips, ports, ...metadata }: PodOptions): Resource {
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata,
    spec: { nodeName: node, containers: [{ name: "main", ...(ports && { ports }) }] },
    status: { phase: "Running", podIPs: ips.map((ip) => ({ ip })) },
  };
}

/** Returns a cluster-scoped projectcalico.org/v3 resource. */
export function calico(kind: string, name: string, spec: object, labels: PodOptions["labels"] = {}): Resource {
  return { apiVersion: CALICO_V3, kind, metadata: { name, labels }, spec };
}
