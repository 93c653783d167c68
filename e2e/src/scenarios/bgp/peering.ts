/** Changes the cluster's BGP topology, and checks the sessions and routes that result. */
import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { CONTROL_PLANE, type DualStack } from "../../harness/real-cluster/addresses.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { followGuide } from "../../harness/real-cluster/guide.ts";
import type { ClusterNode } from "../../harness/real-cluster/node.ts";
import { assertOutcomes, between, enterPod, probePaths } from "../../harness/real-cluster/traffic.ts";
import { expectNextHops, kernelRoutes, ROUTER, type Router } from "./router.ts";
import { podAddresses } from "./services.ts";

/** The pods under test run on node-1 and node-2, so their traffic depends on reflected routes. */
export const REFLECTOR = "node-3";

/** Returns the remote addresses of a node's BGP connections, according to its kernel. */
async function connectedPeers({ sandbox }: ClusterNode): Promise<string[]> {
  const sockets = await sandbox.shell("ss -Htn state established '( sport = 179 or dport = 179 )'");
  return [...sockets.matchAll(/([\da-f.:]+)\]?:\d+ *$/gm)].map(([, address = ""]) => address);
}

/** Waits until the nodes have exactly the topology's sessions, and every machine routes each pod CIDR straight to its node. */
export async function expectTopology(cluster: Cluster, router: Router, topology: "mesh" | "reflector"): Promise<void> {
  progress(`Checking the sessions and routes of the ${topology}`);
  for (const node of cluster.nodes) {
    const others = cluster.nodes.filter((other) => other !== node);
    const peers = others.filter(({ name }) => topology === "mesh" || [name, node.name].includes(REFLECTOR));
    const expected = [...ROUTER, ...peers.flatMap(({ addresses }) => addresses)].toSorted();
    const hasSessions = async (): Promise<void> => assert.deepEqual((await connectedPeers(node)).toSorted(), expected);
    await waitFor(`the sessions of ${node.name}`, hasSessions, CLUSTER_WAIT);
    const cidrs = await cluster.podCidrs(node);
    for (const host of [router.host, ...others.map(({ sandbox }) => sandbox)])
      await expectNextHops(host, cidrs, [node.name]);
    assert.doesNotMatch(await node.sandbox.shell("ip -details link show up"), /vxlan|ipip|wireguard/);
  }
}

/** The router advertises a pod's address and parts of the nodes' subnet, which the nodes refuse, and outside addresses. */
export async function expectRouterRoutes(cluster: Cluster, router: Router): Promise<void> {
  progress("Advertising the cluster's own addresses from the router");
  const nodes = cluster.nodes.flatMap(({ addresses }) => addresses);
  const owned = [CONTROL_PLANE[0], ...nodes, ...(await podAddresses(cluster, "web-2"))];
  // These are advertised last, so a node that has them has also seen the others.
  const harmless: DualStack = ["192.0.2.1", "2001:db8:2::1"];
  await router.advertise([...owned, ...harmless].map((address) => `${address}/${address.includes(":") ? 128 : 32}`));
  for (const { name, sandbox } of cluster.nodes) {
    const check = async (): Promise<void> => {
      const routed = (await kernelRoutes(sandbox)).filter(({ gateway }) => gateway !== undefined).map(({ dst }) => dst);
      assert.deepEqual(
        [...owned, ...harmless].filter((address) => routed.includes(address)),
        harmless,
      );
    };
    await waitFor(`${name} to accept only the harmless routes`, check, CLUSTER_WAIT);
  }
}

/** Masquerading gives a pod its node's address, with which it could take over the node's sessions. */
export async function refusePodsAsPeers(cluster: Cluster): Promise<void> {
  const source = { name: "stranger-1", enter: await enterPod(cluster, "stranger-1") };
  const paths = between(source, [["BIRD on node-2", cluster.node("node-2").addresses, 179]], {});
  assertOutcomes(await probePaths(paths), (outcome) => outcome === "dropped");
}

/**
 * Adds node-4. Returns the milliseconds until the router's kernel has its pod CIDRs: `newNodeMs` from the start of its
 * BIRD, and `registrationToRouteMs` from the creation of its Node, which includes the start of its pods.
 */
export async function joinNode(
  cluster: Cluster,
  router: Router,
): Promise<{ newNodeMs: number; registrationToRouteMs: number }> {
  await cluster.addNodes(1);
  const node = cluster.node("node-4");
  const { metadata, spec } = await cluster.get<{
    metadata: { creationTimestamp: string };
    spec: { podCIDRs: string[] };
  }>("node", node.name);
  await expectNextHops(router.host, spec.podCIDRs, [node.name]);
  const routedMs = Date.now();
  const controlSocket = statSync(`/proc/${node.sandbox.pid}/root/run/bulrush/bgp/bird.ctl`);
  return {
    newNodeMs: Math.round(routedMs - controlSocket.mtimeMs),
    registrationToRouteMs: routedMs - Date.parse(metadata.creationTimestamp),
  };
}

/**
 * Turns on BFD, silences node-4, removes it and turns BFD off again. Returns the milliseconds until the router and the
 * other nodes had no route to its pods.
 */
export async function loseNode(cluster: Cluster, router: Router): Promise<number> {
  progress("Disconnecting node-4 with BFD on");
  const node = cluster.node("node-4");
  const cidrs = await cluster.podCidrs(node);
  const hosts = [router.host, ...cluster.nodes.filter((other) => other !== node).map(({ sandbox }) => sandbox)];
  await followGuide(cluster, "bgp-bfd");
  await cluster.kubectl("annotate", "bgppeer/reflectors", "bulrush.io/bfd=true");
  await router.setBfd(true);
  const isMonitored = async (): Promise<void> => {
    const peers = await router.bfdPeers();
    for (const address of node.addresses)
      assert(peers.includes(address), `The router has no BFD session with ${address}`);
    const sessions = await birdc(cluster, node.name, "show bfd sessions");
    assert.equal(sessions.match(/ Up .* 0\.100 +0\.300/g)?.length, 4, sessions);
  };
  await waitFor("node-4's BFD sessions with the router and the reflector", isMonitored, CLUSTER_WAIT);
  for (const host of hosts) await expectNextHops(host, cidrs, [node.name]);

  const startMs = performance.now();
  // No peer sees a link go down or a connection close.
  await cluster.controlPlane.shell(`ip link set ${node.name} nomaster`);
  for (const host of hosts) await expectNextHops(host, cidrs, []);
  const withdrawnMs = Math.round(performance.now() - startMs);

  await router.setBfd(false);
  await cluster.kubectl("annotate", "bgppeers", "--all", "bulrush.io/bfd-");
  await cluster.removeNode(node);
  return withdrawnMs;
}

async function birdc(cluster: Cluster, node: string, command: string): Promise<string> {
  const selectors = ["--selector=k8s-app=bulrush-bgp", `--field-selector=spec.nodeName=${node}`];
  const pod = await cluster.kubectl("get", "pods", "--namespace=kube-system", ...selectors, "--output=name");
  const client = ["birdc", "-s", "/run/bulrush/bgp/bird.ctl", command];
  return cluster.kubectl("exec", "--namespace=kube-system", pod, "--container=bird", "--", ...client);
}
