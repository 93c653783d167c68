/** Checks what an operator sees of the BGP sessions. */
import assert from "node:assert/strict";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { followGuide } from "../../harness/real-cluster/guide.ts";
import { calico } from "../../harness/resources.ts";
import { ROUTER, ROUTER_AS } from "./router.ts";

/** Waits until the output of `bulrushctl status`, followed by `exit CODE`, matches every pattern. */
export async function expectStatus(cluster: Cluster, ...patterns: RegExp[]): Promise<void> {
  const command = ["sh", "-c", "bulrushctl status 2>&1; echo exit $?"];
  const check = async (): Promise<void> => {
    const output = await cluster.kubectl(
      "exec",
      "--namespace=kube-system",
      "deployment/calico-typha",
      "--",
      ...command,
    );
    for (const pattern of patterns) assert.match(output, pattern);
  };
  await waitFor("bulrushctl status", check, CLUSTER_WAIT);
}

/** Adds a peer whose Secret does not exist, and removes it again. The cluster's other `sessions` must stay up. */
export async function reportMissingSecret(cluster: Cluster, sessions: number): Promise<void> {
  progress("Adding a peer whose Secret is missing");
  const password = { secretKeyRef: { name: "no-such-secret", key: "password" } };
  await cluster.apply(calico("BGPPeer", "spare", { peerIP: "192.168.77.253", asNumber: ROUTER_AS, password }));
  await expectStatus(cluster, /spare.*no-such-secret/, new RegExp(` ${sessions} of \\d+ sessions established`));
  await cluster.kubectl("delete", "bgppeer/spare");
}

/** Checks the CalicoNodeStatus of node-1, which must be in the mesh and peer with the router. */
export async function expectNodeStatus(cluster: Cluster): Promise<void> {
  await followGuide(cluster, "bgp-status", { node: "node-1" });
  const field = (path: string): Promise<string> =>
    cluster.kubectl("get", "caliconodestatus/node-1", `--output=jsonpath={.status.${path}}`);
  const peer = cluster.node("node-2");
  const cidrs = await cluster.podCidrs(peer);
  const check = async (): Promise<void> => {
    for (const [family, version] of ["V4", "V6"].entries()) {
      assert.equal(await field(`agent.bird${version}.state`), "Ready");
      assert.equal(await field(`bgp.numberEstablished${version}`), String(cluster.nodes.length));
      assert.equal(await field(`bgp.peers${version}[?(@.type=="GlobalPeer")].peerIP`), ROUTER[family]);
      assert.equal(
        await field(`routes.routes${version}[?(@.destination=="${cidrs[family]}")].gateway`),
        peer.addresses[family],
      );
    }
  };
  await waitFor("the CalicoNodeStatus of node-1", check, CLUSTER_WAIT);
}
