/**
 * Tests the threat models of a pod and a compromised node in SECURITY.md. node-1 runs the victim, node-2 runs Typha and
 * the client that the victim admits, and node-3 is hostile.
 *
 * No packet that forges the client's address may arrive, and each such attack has a control that does. The credentials
 * of the hostile agent and kubelet then upload false flows and claim foreign addresses. The other nodes must keep
 * enforcing changes, and send none of their traffic to node-3. An agent permission without an attack fails the
 * scenario.
 *
 * Root on a node can send any source address through its own tunnel. That residual risk is not checked.
 *
 * `--quick` makes fewer random writes, and runs only on Bulrush's networking.
 */
import { messageOf } from "@bulrush/base";
import { progress } from "@bulrush/testkit/tools/cache";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { type Network, skipWithoutRoot } from "../../harness/real-cluster/install.ts";
import { withCluster } from "../../harness/real-cluster/with-cluster.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "../scenario.ts";
import { claimAddresses } from "./claims.ts";
import { forgeFlows, poseAsBulrush } from "./flows.ts";
import { listTunnels, sendThroughServices, sendToTunnels, spoofFromOutside, spoofFromPods } from "./forgeries.ts";
import { HostileNodeTestbed } from "./testbed.ts";

/** Runs all attacks, also after one has succeeded. Throws an error that describes every failure. */
async function attack(testbed: HostileNodeTestbed, options: ScenarioOptions): Promise<ScenarioFigures> {
  await testbed.changePolicy();
  await testbed.waitUntilConnected();
  await testbed.checkVictims();
  await testbed.checkAttacker();

  const failures: string[] = [];
  const figures = { forgedPackets: 0, fields: 0, writes: 0 };
  const attempt = async (title: string, action: () => Promise<unknown>): Promise<void> => {
    progress(title);
    try {
      await action();
    } catch (error) {
      failures.push(`${title}: ${messageOf(error)}`);
      progress(`Failed: ${title}`);
      testbed.denied.length = 0;
    }
  };
  for (const [title, send] of [
    ["Packets to tunnel endpoints", sendToTunnels],
    ["Spoofed frames from pods", spoofFromPods],
    ["Spoofed frames from outside", spoofFromOutside],
    ["Packets to tunnel endpoints through Services", sendThroughServices],
  ] as const)
    await attempt(title, async () => {
      const before = testbed.denied.length;
      await send(testbed);
      figures.forgedPackets += testbed.denied.length - before;
      await testbed.checkVictims();
    });
  await attempt("Forged flows", () => forgeFlows(testbed));
  await attempt("Mirror pods as Typha and the manager", () => poseAsBulrush(testbed));
  await attempt("False claims", async () => Object.assign(figures, await claimAddresses(testbed, options)));
  if (failures.length > 0) throw new Error(failures.join("\n\n"));
  const kinds = new Set(listTunnels(testbed).map(({ device }) => device.linkinfo?.info_kind));
  return { ...figures, tunnels: [...kinds].join() };
}

/** Adds three nodes to an empty cluster, installs Bulrush and attacks it. Leaves the cluster healthy. */
export async function installAndAttack(
  cluster: Cluster,
  network: Network,
  options: ScenarioOptions,
): Promise<ScenarioFigures> {
  using testbed = await HostileNodeTestbed.deploy(cluster, network);
  return await attack(testbed, options);
}

export const hostileNode: Scenario = {
  name: "hostile-node",
  summary: "A node's credentials and forged packets divert no traffic, bypass no policy and cut off no other node",
  outsideLab: true,
  skip: skipWithoutRoot,
  async run(options) {
    const selected = options.network ?? (options.quick ? "bulrush" : undefined);
    const networks: Network[] = selected === undefined ? ["bulrush", "flannel-like"] : [selected];
    const figures: Record<string, number | string> = {};
    for (const network of networks) {
      progress(`Network: ${network}`);
      const result = await withCluster((cluster) => installAndAttack(cluster, network, options));
      for (const [name, value] of Object.entries(result)) figures[`${network}.${name}`] = value;
    }
    return figures;
  },
};
