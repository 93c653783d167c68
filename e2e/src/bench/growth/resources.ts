/** Builds the objects of the growth benchmark's inputs. */
import { CALICO_V3, type Resource } from "@bulrush/model";

/** The namespace of the pods `p0` and `p1`, which every input has. */
export const NAMESPACE = "a";
/** The node whose agent is measured. */
export const LOCAL_NODE = "n0";
const NODES = 20;

type Labels = Readonly<Record<string, string>>;

export function times<T>(length: number, make: (i: number) => T): T[] {
  return Array.from({ length }, (_, i) => make(i));
}

export function address(i: number, firstByte = 10): string {
  return `${firstByte}.${64 + (i >> 16)}.${(i >> 8) & 255}.${i & 255}`;
}

export function podAddress(i: number): string {
  return address(i + 2);
}

export function nodes(): Resource[] {
  return times(NODES, (i) => ({
    apiVersion: "v1",
    kind: "Node",
    metadata: { name: `n${i}` },
    status: { addresses: [{ type: "InternalIP", address: `192.0.2.${i + 1}` }] },
  }));
}

export function namespace(name: string): Resource {
  return { apiVersion: "v1", kind: "Namespace", metadata: { name, labels: { team: name } } };
}

interface PodOptions {
  readonly namespace?: string;
  readonly isLocal: boolean;
  readonly isDualStack?: boolean;
  readonly labels: Labels;
}

export function pod(i: number, { namespace = NAMESPACE, isLocal, isDualStack, labels }: PodOptions): Resource {
  const nodeName = isLocal ? LOCAL_NODE : `n${1 + (i % (NODES - 1))}`;
  const ips = isDualStack ? [podAddress(i), `fd00::${(i + 2).toString(16)}`] : [podAddress(i)];
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: `p${i}`, namespace, labels },
    spec: { nodeName, containers: [{ name: "c", ports: [{ name: "http", containerPort: 8080 }] }] },
    status: { phase: "Running", podIPs: ips.map((ip) => ({ ip })) },
  };
}

/** Returns the nodes, and one namespace whose pods belong to `apps` apps in turn. The first `local` pods are local. */
export function cluster(local = 30, remote = 300, apps = 30): Resource[] {
  const pods = times(local + remote, (i) => pod(i, { isLocal: i < local, labels: { app: `a${i % apps}` } }));
  return [...nodes(), namespace(NAMESPACE), ...pods];
}

export function deployment(app: string): Resource {
  const template = { metadata: { labels: { app } }, spec: { containers: [{ name: "c", image: "c" }] } };
  const spec = { selector: { matchLabels: { app } }, template };
  return { apiVersion: "apps/v1", kind: "Deployment", metadata: { name: app, namespace: NAMESPACE }, spec };
}

export function appPods(app: string): { podSelector: object } {
  return { podSelector: { matchLabels: { app } } };
}

export function kubernetesPolicy(name: string, spec: object, namespace: string = NAMESPACE): Resource {
  return { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata: { name, namespace }, spec };
}

/** Returns a Kubernetes policy that admits peers to an app on one port. */
export function admit(name: string, app: string, from: object[], port = 80, namespace: string = NAMESPACE): Resource {
  return kubernetesPolicy(name, { ...appPods(app), ingress: [{ from, ports: [{ port }] }] }, namespace);
}

export function calicoObject(kind: string, name: string, spec: object, labels: Labels = {}): Resource {
  return { apiVersion: CALICO_V3, kind, metadata: { name, labels }, spec };
}

export function globalPolicy(name: string, ingress: object[], more: object = {}): Resource {
  return calicoObject("GlobalNetworkPolicy", name, { selector: "all()", types: ["Ingress"], ingress, ...more });
}

export function allow(ports: number[], source: object): object {
  return { action: "Allow", protocol: "TCP", source, destination: { ports } };
}
