/** The pods, Service and policies that the `real-cluster` scenario probes. All are in the default namespace. */
import { configureDeviceScript, type DualStack, hostAddresses } from "./addresses.ts";
import type { Cluster } from "./cluster.ts";
import { BUSYBOX_IMAGE, TYPHA_IMAGE } from "./images.ts";

export const SERVER_PORT = 8080;
export const HOST_PORT = 8081;
export const NODE_PORT = 30_080;
export const CLUSTER_IPS: DualStack = ["10.96.0.80", "fd00:96::80"];
/**
 * Addresses of an external client that the allow policy admits. The other external client, the control plane, is
 * denied.
 */
export const ALLOWED_EXTERNAL_HOST: DualStack = hostAddresses(2);

/**
 * The length of the echo server's accept queue, which is the default of net.core.somaxconn. A full queue drops SYNs,
 * which a probe cannot tell from a denial. The probes fill Node's default queue of 511 in under three seconds, and a
 * busy machine can starve the server for longer.
 */
const BACKLOG = 4096;
const LISTEN_OPTIONS = JSON.stringify({ port: SERVER_PORT, backlog: BACKLOG });
const ECHO_SERVER = `net.createServer((socket) => socket.on("error", () => {}).pipe(socket)).listen(${LISTEN_OPTIONS})`;

/** Returns a pod with one container, BusyBox by default. Its `app` label is its name without a numeric suffix. */
export function pod(name: string, node: string, container: object = {}): object {
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, labels: { app: name.replace(/-\d+$/, "") } },
    spec: {
      nodeSelector: { "kubernetes.io/hostname": node },
      terminationGracePeriodSeconds: 1,
      containers: [{ name: "main", image: BUSYBOX_IMAGE, resources: { requests: { cpu: "50m" } }, ...container }],
    },
  };
}

/** Returns a container that echoes on SERVER_PORT. `image` must contain Node.js. */
export function echoContainer(image: string): object {
  return {
    image,
    command: ["node", "-e", ECHO_SERVER],
    readinessProbe: { tcpSocket: { port: SERVER_PORT }, periodSeconds: 1, timeoutSeconds: 5 },
  };
}

/**
 * Applies the pods `server` on node-1, and `friend-N` (allowed) and `stranger-N` (denied) on node-N. Waits until Ready.
 */
export async function createPods(cluster: Cluster, serverImage: string = TYPHA_IMAGE): Promise<void> {
  await cluster.apply(
    pod("server", "node-1", {
      ...echoContainer(serverImage),
      ports: [{ name: "echo", containerPort: SERVER_PORT, hostPort: HOST_PORT }],
    }),
    ...cluster.nodes.flatMap(({ name }) => ["friend", "stranger"].map((app) => pod(name.replace("node", app), name))),
  );
  await cluster.wait("condition=Ready", "pods", "--all");
}

/** Creates the pods, the Service in front of `server`, and an echo server outside the cluster. */
export async function deployWorkloads(cluster: Cluster, serverImage?: string): Promise<void> {
  await cluster.controlPlane.shell(configureDeviceScript("br0", ALLOWED_EXTERNAL_HOST));
  cluster.controlPlane.daemon(process.execPath, ["-e", ECHO_SERVER]);
  await cluster.apply({
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "server" },
    spec: {
      type: "NodePort",
      ipFamilyPolicy: "RequireDualStack",
      clusterIP: CLUSTER_IPS[0],
      clusterIPs: CLUSTER_IPS,
      selector: { app: "server" },
      ports: [{ port: 80, targetPort: "echo", nodePort: NODE_PORT }],
    },
  });
  await createPods(cluster, serverImage);
}

/** Returns a NetworkPolicy that isolates the pods of `app` in both directions, except for `rules`. */
export function isolate(app: string, rules: object = {}): object {
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: app },
    spec: { podSelector: { matchLabels: { app } }, policyTypes: ["Ingress", "Egress"], ...rules },
  };
}

/** The NetworkPolicy variant that applies to the `server` pod. */
export type Policy = "none" | "deny" | "allow";

/** Returns a NetworkPolicy peer that selects the pods of `app`. */
export const appPeer = (app: string): object => ({ podSelector: { matchLabels: { app } } });
/** Returns the NetworkPolicy peers that match a host's addresses. */
export const hostPeers = ([ipv4, ipv6]: DualStack): object[] =>
  [`${ipv4}/32`, `${ipv6}/128`].map((cidr) => ({ ipBlock: { cidr } }));

const allowRules = (port: string | number): object => ({
  ingress: [{ from: [appPeer("friend"), appPeer("server"), ...hostPeers(ALLOWED_EXTERNAL_HOST)], ports: [{ port }] }],
  egress: [{ to: [appPeer("server"), ...hostPeers(ALLOWED_EXTERNAL_HOST)] }],
});

/** Applies the server's policy. The "allow" policy refers to the server's port by name, unless `port` is its number. */
export async function setPolicy(cluster: Cluster, policy: Policy, port: string | number = "echo"): Promise<void> {
  if (policy === "none") await cluster.kubectl("delete", "networkpolicy/server", "--ignore-not-found");
  else await cluster.apply(isolate("server", policy === "allow" ? allowRules(port) : {}));
}
