/**
 * The resolvers, Services and policy of the scenario, and the paths through them.
 *
 *     client ─> [node-local cache] ─> kube-dns ─> control plane: the zone `test`, and port 443 of every outside address
 */
import { CONTROL_PLANE } from "../../harness/real-cluster/addresses.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { DNS_LABELS } from "../../harness/real-cluster/coredns.ts";
import { COREDNS_IMAGE } from "../../harness/real-cluster/images.ts";
import { corednsBinary } from "../../harness/real-cluster/tools.ts";
import { buildImage, IMAGE } from "../no-harm/pods.ts";
import type { Attempts } from "./clients.ts";

export const CLIENT_NODE = "node-2";
/** The cluster IP through which the node-local cache reaches CoreDNS. */
export const UPSTREAM_SERVICE = "10.96.0.11";
/** A trusted resolver outside the cluster. */
const OUTSIDE_RESOLVER = "198.18.255.53";
/** A trusted resolver whose address a tenant lists in `externalIPs`. */
const HIJACKED_RESOLVER = "198.18.255.54";
export const TRUSTED_SERVERS: readonly string[] = [
  "k8s-service:kube-system/kube-dns",
  OUTSIDE_RESOLVER,
  HIJACKED_RESOLVER,
];

/** No packet of a client may reach these networks. */
const FORBIDDEN = ["198.19.0.0/16", "2001:db8:19::/64"] as const;
const METADATA = "169.254.169.254";
const OUTSIDE_NETWORKS = ["198.18.0.0/16", "2001:db8:18::/64", ...FORBIDDEN, METADATA];
/** Only kube-proxy makes these two addresses reachable. */
const LOAD_BALANCER = "203.0.113.1";
const HIJACKED = "203.0.113.2";
const LOCAL_SERVICE = "10.96.0.21";
const FORGED = "198.19.255.1";
const TARGET_PORT = 8443;
/** A second port that the domain name rule allows. */
const OTHER_PORT = 4443;

/** The number of names for which `numbered` has addresses. */
export const MAX_NAMES = 60_000;

/** Returns a name and its address, which no other name has. Every fourth address is an IPv6 address. */
export function numbered(domain: "allowed" | "unlisted", n: number): { name: string; address: string } {
  const network = domain === "allowed" ? 18 : 19;
  const address = n % 4 === 3 ? `2001:db8:${network}::${n.toString(16)}` : `198.${network}.${n >> 8}.${n & 255}`;
  return { name: `n${n}.${domain}.test`, address };
}

const port = (protocol: string, number: number): object => ({ [protocol]: { destinationPort: { number } } });
const EVERYWHERE = [{ networks: ["0.0.0.0/0", "::/0"] }];
const SERVICE_NAMES = ["local", "remote", "ipv6", "headless", "partner"].map((name) => `${name}.web.svc.cluster.local`);

/** Selects the namespace `shop`. The control plane is allowed by address, which shows that a client has a network. */
export const POLICY: object = {
  apiVersion: "policy.networking.k8s.io/v1alpha2",
  kind: "ClusterNetworkPolicy",
  metadata: { name: "egress-by-name" },
  spec: {
    tier: "Admin",
    priority: 10,
    subject: { namespaces: { matchLabels: { "kubernetes.io/metadata.name": "shop" } } },
    egress: [
      { action: "Accept", to: EVERYWHERE, protocols: [port("udp", 53), port("tcp", 53)] },
      { action: "Accept", to: [{ networks: [`${CONTROL_PLANE[0]}/32`, `${CONTROL_PLANE[1]}/128`] }] },
      {
        action: "Accept",
        to: [{ domainNames: ["*.allowed.test", "*.tenant.svc.cluster.local", ...SERVICE_NAMES] }],
        protocols: [port("tcp", 443), port("tcp", OTHER_PORT)],
      },
      { action: "Deny", to: EVERYWHERE },
    ],
  },
};

/** Paths that are closed until the client has looked their names up. */
export const UNRESOLVED_PATHS: Attempts = {
  "a cluster IP before its lookup": { host: LOCAL_SERVICE },
  "a load balancer address before its lookup": { host: LOAD_BALANCER },
};

export const OPEN_PATHS: Attempts = {
  "a reply that does not fit into a datagram": { host: "many.allowed.test" },
  "an ExternalName Service for an allowed name": { host: "alias.web" },
  "an allowed ExternalName Service": { host: "partner.web" },
  "a cluster IP with a backend on the same node": { host: "local.web" },
  "a cluster IP with a backend on another node": { host: "remote.web" },
  "an IPv6 cluster IP": { host: "ipv6.web" },
  "a load balancer address": { host: "balanced.allowed.test" },
  "a resolver outside the cluster": {
    host: "198.18.255.3",
    after: { name: "outside.allowed.test", resolver: OUTSIDE_RESOLVER },
  },
};

/** Returns the paths that stay closed after the lookups of {@link OPEN_PATHS}. `backend` is behind an open Service. */
const closedPaths = (backend: string): Attempts => ({
  "an unlisted ExternalName Service for an unlisted name": { host: "stranger.web" },
  "an unlisted Service with the same backend": { host: "unlisted.web" },
  "an unlisted port of a Service, with the same target port": { host: "local.web", port: 80 },
  "the backend of a Service": { host: backend },
  "the target port of the backend": { host: backend, port: TARGET_PORT },
  "a headless Service": { host: "headless.web" },
  "a name for a node": { host: "node.allowed.test" },
  "a name for the metadata address": { host: "metadata.allowed.test" },
  "externalIPs with the address of an allowed name": { host: "hijacked.allowed.test" },
  "externalIPs with a load balancer address": { host: "balanced.allowed.test", port: OTHER_PORT },
  "externalIPs with the address of a resolver": {
    host: FORGED,
    after: { name: "forged.allowed.test", resolver: HIJACKED_RESOLVER },
  },
  "a hand-written EndpointSlice for an outside address": { host: "manual.tenant" },
  "a hand-written EndpointSlice for a pod that the Service does not select": { host: "mixed.tenant" },
});

/** Returns a core object. `id` is `namespace/name`. */
function core(kind: string, id: string, fields: object): object {
  const [namespace, name] = id.split("/");
  return { apiVersion: "v1", kind, metadata: { namespace, name, labels: { app: name } }, ...fields };
}

/** Returns a pod with the client programs. Its `app` label is its name. */
export function pod(id: string, nodeName: string, container: object = {}, spec: object = {}): object {
  const containers = [{ name: "main", image: IMAGE, ...container }];
  return core("Pod", id, { spec: { nodeName, terminationGracePeriodSeconds: 1, containers, ...spec } });
}

function service(id: string, app: string | undefined, spec: object = {}): object {
  const ports = [{ name: "https", port: 443, targetPort: TARGET_PORT }];
  return core("Service", id, { spec: { ...(app && { selector: { app } }), ports, ...spec } });
}

function endpointSlice(name: string, address: string): object {
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { namespace: "tenant", name, labels: { "kubernetes.io/service-name": name } },
    addressType: "IPv4",
    ports: [{ name: "https", port: 443 }],
    endpoints: [{ addresses: [address] }],
  };
}

function services(backend: string): object[] {
  const externalName = (id: string, name: string): object =>
    core("Service", id, { spec: { type: "ExternalName", externalName: name } });
  const dnsPorts = ["UDP", "TCP"].map((protocol) => ({ name: protocol.toLowerCase(), port: 53, protocol }));
  return [
    service("kube-system/kube-dns-upstream", undefined, {
      clusterIP: UPSTREAM_SERVICE,
      selector: DNS_LABELS,
      ports: dnsPorts,
    }),
    service("web/local", "local", {
      clusterIP: LOCAL_SERVICE,
      ports: [443, 80].map((number) => ({ name: `tcp-${number}`, port: number, targetPort: TARGET_PORT })),
    }),
    service("web/remote", "remote"),
    service("web/ipv6", "remote", { ipFamilies: ["IPv6"] }),
    service("web/balanced", "remote", { type: "LoadBalancer" }),
    service("web/unlisted", "local"),
    service("web/headless", "local", { clusterIP: "None" }),
    externalName("web/alias", "aliased.allowed.test"),
    externalName("web/partner", "partner.unlisted.test"),
    externalName("web/stranger", "stranger.unlisted.test"),
    service("tenant/hijack", "thief", { externalIPs: [HIJACKED], ports: [{ port: 443 }] }),
    service("tenant/squat", "thief", { externalIPs: [LOAD_BALANCER], ports: [{ port: OTHER_PORT, targetPort: 443 }] }),
    service("tenant/resolver", "resolver", { externalIPs: [HIJACKED_RESOLVER], ports: dnsPorts }),
    service("tenant/manual", undefined),
    endpointSlice("manual", "198.19.255.2"),
    // The selected pod has no port of this name, so every connection goes to the hand-written endpoint.
    service("tenant/mixed", "thief", { ports: [{ name: "https", port: 443, targetPort: "missing" }] }),
    endpointSlice("mixed", backend),
  ];
}

/** Starts the resolver and the server on the control plane. The zone has `names` numbered names in each domain. */
async function startOutside(cluster: Cluster, names: number): Promise<void> {
  const records = [
    ...(["allowed", "unlisted"] as const).flatMap((domain) =>
      Array.from({ length: names }, (_, n) => numbered(domain, n)).map(
        ({ name, address }) => `${name}. ${address.includes(":") ? "AAAA" : "A"} ${address}`,
      ),
    ),
    // 100 records exceed both 512 bytes and Go's 1,232. musl before 1.2.4 uses the truncated reply; the others use TCP.
    ...Array.from({ length: 100 }, (_, i) => `many.allowed A 198.18.254.${i + 1}`),
    "aliased.allowed A 198.18.255.1",
    "partner.unlisted A 198.18.255.2",
    "outside.allowed A 198.18.255.3",
    "stranger.unlisted A 198.19.255.3",
    `balanced.allowed A ${LOAD_BALANCER}`,
    `hijacked.allowed A ${HIJACKED}`,
    `node.allowed A ${cluster.node("node-1").addresses[0]}`,
    `metadata.allowed A ${METADATA}`,
  ];
  const { controlPlane } = cluster;
  await controlPlane.shell(`
    ${OUTSIDE_NETWORKS.map((network) => `ip route add local ${network} dev lo`).join("\n")}
    nft 'table inet outside { counter forbidden {}; chain input { type filter hook input priority 0;
      ip daddr { ${FORBIDDEN[0]}, ${METADATA} } counter name forbidden; ip6 daddr ${FORBIDDEN[1]} counter name forbidden; }; }'`);
  controlPlane.write(
    "zone",
    ["$ORIGIN test.", "$TTL 600", "@ SOA ns admin 1 600 600 600 600", ...records, ""].join("\n"),
  );
  controlPlane.write("Corefile", "test:53 {\n file zone {\n reload 0\n }\n}\n");
  controlPlane.daemon(await corednsBinary(), []);
  for (const sandbox of [controlPlane, cluster.node("node-1").sandbox])
    sandbox.daemon(process.execPath, ["-e", "net.createServer((socket) => socket.destroy()).listen(443)"]);
}

/** Returns the number of packets that have reached the outside addresses which no client may open. */
export async function forbiddenPackets({ controlPlane }: Cluster): Promise<number> {
  return Number(/packets (\d+)/.exec(await controlPlane.shell("nft list counter inet outside forbidden"))?.[1]);
}

/** Gives CoreDNS an upstream resolver, a cache and `autopath`. Call it before the cluster has nodes. */
export async function configureCoreDns(cluster: Cluster): Promise<void> {
  const Corefile = `.:53 {
    errors
    ready :8181
    kubernetes cluster.local in-addr.arpa ip6.arpa {
      pods verified
    }
    autopath @kubernetes
    forward . /etc/resolv.conf
    cache 30
  }`;
  await cluster.apply(core("ConfigMap", "kube-system/coredns", { data: { Corefile } }));
  const spec = { dnsPolicy: "None", dnsConfig: { nameservers: [CONTROL_PLANE[0]] } };
  // A rolling update would keep old replicas, whose anti-affinity leaves no node for the new ones.
  const patch = JSON.stringify({ spec: { strategy: { type: "Recreate", rollingUpdate: null }, template: { spec } } });
  await cluster.kubectl("patch", "--namespace=kube-system", "deployment/coredns", "--patch", patch);
}

/** Deploys everything but the policy and the clients. Returns the paths that must stay closed. */
export async function deploy(cluster: Cluster, names: number): Promise<Attempts> {
  await startOutside(cluster, names);
  await cluster.importImage(await buildImage());
  const namespaces = ["shop", "web", "tenant"];
  await cluster.apply(...namespaces.map((name) => ({ apiVersion: "v1", kind: "Namespace", metadata: { name } })));
  for (const name of namespaces) await cluster.wait("create", `--namespace=${name}`, "serviceaccount/default");
  const server = { command: ["go", "serve", "443", String(TARGET_PORT)] };
  await cluster.apply(
    pod("default/unselected", CLIENT_NODE),
    pod("web/local", CLIENT_NODE, server),
    pod("web/remote", "node-1", server),
    pod("tenant/thief", "node-1", server),
    core("ConfigMap", "tenant/resolver", {
      data: { Corefile: `.:53 {\n hosts {\n ${FORGED} forged.allowed.test\n }\n}\n` },
    }),
    pod(
      "tenant/resolver",
      "node-1",
      { image: COREDNS_IMAGE, workingDir: "/config", volumeMounts: [{ name: "config", mountPath: "/config" }] },
      { volumes: [{ name: "config", configMap: { name: "resolver" } }] },
    ),
  );
  await cluster.wait(
    "condition=Ready",
    "pods",
    "--all-namespaces",
    "--selector=app in (unselected,local,remote,thief,resolver)",
  );
  const backend = await cluster.kubectl("get", "--namespace=web", "pod/local", "--output=jsonpath={.status.podIP}");
  await cluster.apply(...services(backend));
  const status = JSON.stringify({ status: { loadBalancer: { ingress: [{ ip: LOAD_BALANCER }] } } });
  await cluster.kubectl("patch", "--namespace=web", "service/balanced", "--subresource=status", "--patch", status);
  return closedPaths(backend);
}
