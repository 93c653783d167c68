/** The pods `web-1` and `web-2`, their Service with `externalTrafficPolicy: Local`, and the traffic from outside. */
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { type DualStack, SERVICE_CIDRS } from "../../harness/real-cluster/addresses.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { followGuide } from "../../harness/real-cluster/guide.ts";
import { TYPHA_IMAGE } from "../../harness/real-cluster/images.ts";
import {
  ADMITTED,
  assertOutcomes,
  between,
  type Destination,
  NOT_ADMITTED,
  type Path,
  probePaths,
} from "../../harness/real-cluster/traffic.ts";
import {
  appPeer,
  CLUSTER_IPS,
  echoContainer,
  hostPeers,
  isolate,
  pod,
  SERVER_PORT,
} from "../../harness/real-cluster/workloads.ts";
import { ALLOWED_CLIENT, DENIED_CLIENT, expectNextHops, type Router } from "./router.ts";

const LOAD_BALANCER_IPS: DualStack = ["203.0.113.80", "2001:db8:113::80"];

const TCP_AND_UDP_ECHO = `
  const udp = dgram.createSocket({ type: "udp6", recvBufferSize: 2 ** 22 });
  udp.on("message", (data, { port, address }) => udp.send(data, port, address)).bind(${SERVER_PORT});
  net.createServer((socket) => socket.on("error", () => {}).pipe(socket)).listen(${SERVER_PORT});`;

/** Advertises the ranges of the cluster IPs and the load balancer addresses. */
export async function advertiseServices(cluster: Cluster): Promise<void> {
  const variables = {
    SERVICE_CIDR: SERVICE_CIDRS[0],
    SERVICE_CIDR_V6: SERVICE_CIDRS[1],
    EXTERNAL_CIDR: "203.0.113.0/24",
    EXTERNAL_CIDR_V6: "2001:db8:113::/64",
  };
  await followGuide(cluster, "bgp-services", { variables });
}

/** Creates the pods, their policy and the Service, whose only endpoint is `web-1`. Does not wait for the pods. */
export async function deployWeb(cluster: Cluster): Promise<void> {
  const container = { ...echoContainer(TYPHA_IMAGE), command: ["node", "-e", TCP_AND_UDP_ECHO] };
  await cluster.apply(
    pod("web-1", "node-1", container),
    pod("web-2", "node-2", container),
    isolate("web", { ingress: [{ from: [appPeer("friend"), ...hostPeers(ALLOWED_CLIENT)] }] }),
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "web" },
      spec: {
        type: "LoadBalancer",
        externalTrafficPolicy: "Local",
        ipFamilyPolicy: "RequireDualStack",
        selector: { serving: "true" },
        ports: ["TCP", "UDP"].map((protocol) => ({ name: protocol.toLowerCase(), protocol, port: SERVER_PORT })),
      },
    },
  );
  // The cluster has no load balancer controller to assign the addresses.
  const status = { loadBalancer: { ingress: LOAD_BALANCER_IPS.map((ip) => ({ ip })) } };
  await cluster.kubectl("patch", "service/web", "--subresource=status", `--patch=${JSON.stringify({ status })}`);
  await cluster.kubectl("label", "pod/web-1", "serving=true");
}

export async function podAddresses(cluster: Cluster, name: string): Promise<string[]> {
  return (await cluster.kubectl("get", "pod", name, "--output=jsonpath={.status.podIPs[*].ip}")).split(" ");
}

/** Lists the paths from the client behind the router. The policy can tell its addresses apart only if nothing translates them. */
export async function outsidePaths(cluster: Cluster, router: Router): Promise<Path[]> {
  const enter = [router.client.enter];
  const destinations: Destination[] = [
    ["web-2", await podAddresses(cluster, "web-2"), SERVER_PORT],
    ["LoadBalancer", LOAD_BALANCER_IPS, SERVER_PORT],
  ];
  return [
    ...between({ name: "allowed client", enter, bind: ALLOWED_CLIENT }, destinations, ADMITTED),
    ...between({ name: "denied client", enter, bind: DENIED_CLIENT }, destinations, NOT_ADMITTED),
  ];
}

/** Waits until traffic from outside follows the policy, and returns the number of paths. `server` must have no policy. */
export async function expectOutsideTraffic(cluster: Cluster, router: Router): Promise<number> {
  const paths = [
    ...(await outsidePaths(cluster, router)),
    ...between({ name: "client", enter: [router.client.enter] }, [["ClusterIP", CLUSTER_IPS, 80]], ADMITTED),
  ];
  return waitFor(
    "traffic from outside to follow the policy",
    async () => assertOutcomes(await probePaths(paths), (outcome, path) => outcome === path.expected.allow),
    CLUSTER_WAIT,
  );
}

/**
 * Adds and removes ready endpoints. Returns the longest time, in milliseconds, from the pod's change in the API server
 * until the router's kernel sends the Service's addresses to exactly the nodes with an endpoint.
 */
export async function moveEndpoints(cluster: Cluster, router: Router): Promise<number> {
  const changes: readonly [name: string, serving: boolean, nodes: string[]][] = [
    ["web-2", true, ["node-1", "node-2"]],
    ["web-1", false, ["node-2"]],
    ["web-2", false, []],
    ["web-1", true, ["node-1"]],
  ];
  await expectNextHops(router.host, LOAD_BALANCER_IPS, ["node-1"]);
  const delays = [];
  for (const [name, serving, nodes] of changes) {
    await cluster.kubectl("label", "--overwrite", "pod", name, `serving=${serving}`);
    const startMs = performance.now();
    await expectNextHops(router.host, LOAD_BALANCER_IPS, nodes);
    delays.push(Math.round(performance.now() - startMs));
    if (nodes.length > 0) await expectOutsideTraffic(cluster, router);
  }
  progress(`Endpoint changes reached the router after ${delays.join(", ")} ms`);
  return Math.max(...delays);
}
