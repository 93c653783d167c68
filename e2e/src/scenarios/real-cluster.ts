/**
 * Follows the getting-started and uninstall guides on each pod network. In between, it adds a node, probes every path of
 * harness/real-cluster/traffic.ts under no policy, deny and allow, replaces every pod under traffic, checks the logs,
 * alerts and `helm test`, drains Typha's node, and reboots. The uninstall must leave nothing behind. `--only` selects
 * one of the shorter {@link STAGES}.
 *
 * `--quick` installs, enforces and uninstalls with Bulrush's networking. `--only without-manager` does that with
 * `manager.enabled=false`. `--only reboot` reboots a node under a deny policy with a late agent, and without a policy
 * while Bulrush is down. `--only rollback` reboots one after a rollback to the earlier release, and after an uninstall.
 */
import assert from "node:assert/strict";
import { progress } from "@bulrush/testkit/tools/cache";
import type { Cluster } from "../harness/real-cluster/cluster.ts";
import { expectReadiness } from "../harness/real-cluster/gate.ts";
import { followGuide, USE_CTL } from "../harness/real-cluster/guide.ts";
import {
  expectAuthentication,
  expectMinimalCapabilities,
  expectNoAlerts,
  expectQuietLogs,
  startPrometheus,
} from "../harness/real-cluster/health.ts";
import { expectHelmTestToObserve } from "../harness/real-cluster/helm-test.ts";
import {
  addNodes,
  install,
  isBuiltIn,
  type Network,
  skipWithoutRoot,
  waitForRollout,
} from "../harness/real-cluster/install.ts";
import {
  drainTyphaNode,
  enforce,
  rebootUnderTraffic,
  reconfigureUnderTraffic,
  uninstall,
} from "../harness/real-cluster/lifecycle.ts";
import { joinUnderDenyPolicy } from "../harness/real-cluster/new-node.ts";
import type { ProxyMode } from "../harness/real-cluster/node.ts";
import { IS_OLDEST_PLATFORM } from "../harness/real-cluster/tools.ts";
import { expectKubeletProbes } from "../harness/real-cluster/traffic.ts";
import { withCluster } from "../harness/real-cluster/with-cluster.ts";
import { deployWorkloads, isolate } from "../harness/real-cluster/workloads.ts";
import { addNodes as checkNewNodes } from "./real-cluster-new-node.ts";
import { rebootAfterRollback, rebootWithLateAgent, rebootWithoutPolicy } from "./real-cluster-reboot.ts";
import type { Scenario } from "./scenario.ts";

/** Checks every network path and the kubelet's probes under each test policy. Returns the number of paths checked. */
async function checkPolicies(cluster: Cluster, mode: ProxyMode): Promise<number> {
  await Promise.all(cluster.nodes.map((node) => node.setProxyMode(mode)));
  let paths = 0;
  for (const policy of ["none", "deny", "allow"] as const) {
    progress(`Checking traffic: policy ${policy}, kube-proxy in ${mode} mode`);
    paths += await enforce(cluster, policy);
    await expectKubeletProbes(cluster);
  }
  return paths;
}

/** The short form, after the install. Needs at least two nodes, and no pods or policies in the default namespace. */
export async function enforceAndUninstall(cluster: Cluster, network: Network): Promise<Record<string, number>> {
  await expectAuthentication(cluster);
  await deployWorkloads(cluster);
  const paths = await checkPolicies(cluster, "iptables");
  await uninstall(cluster, network);
  return { paths };
}

async function shortInstall(cluster: Cluster, network: Network): Promise<Record<string, number>> {
  await addNodes(cluster, network, 2);
  await install(cluster, network);
  return enforceAndUninstall(cluster, network);
}

/** The short form with only Typha and the agents. */
async function withoutManager(cluster: Cluster, network: Network): Promise<Record<string, number>> {
  await addNodes(cluster, network, 2);
  await install(cluster, network, "--set manager.enabled=false");
  const ctl = (command: string): Promise<string> =>
    cluster.controlPlane.shell(`exec 2>&1; ${USE_CTL}; bulrushctl ${command}`);
  const status = await ctl("status --wait");
  assert.match(status, /^Manager: +disabled$/m);
  assert.doesNotMatch(status, /^(error|warning|Isolation):/m);
  for (const command of ["flows", "console --no-browser"])
    assert.match(await ctl(`${command} || true`), /^.*needs the manager.*manager\.enabled=true\n?$/);
  cluster.controlPlane.write("trial.json", isolate("trial"));
  assert.match(await ctl("apply -f trial.json --confirm-within 5m"), /stored policy then needs "bulrushctl rollback"/);
  assert.match(await ctl("rollback"), /deleted/);
  return enforceAndUninstall(cluster, network);
}

async function fullLifecycle(cluster: Cluster, network: Network): Promise<Record<string, number>> {
  await addNodes(cluster, network, 1);
  await install(cluster, network);
  await expectMinimalCapabilities(cluster);
  await followGuide(cluster, "policy");

  // On Bulrush's own network, no pod starts before the agent.
  if (isBuiltIn(network)) await addNodes(cluster, network, 1);
  else await joinUnderDenyPolicy(cluster, network);
  await deployWorkloads(cluster);
  await waitForRollout(cluster);
  let paths = await checkPolicies(cluster, "iptables");
  await expectQuietLogs(cluster);

  const rolloutConnections = await reconfigureUnderTraffic(cluster, "monitoring.enabled=true");
  await startPrometheus(cluster);
  // Before Kubernetes 1.31, kube-proxy's nftables mode is alpha and disabled.
  paths += await checkPolicies(cluster, IS_OLDEST_PLATFORM ? "iptables" : "nftables");
  await expectNoAlerts(cluster);
  await expectQuietLogs(cluster);
  // Typha logs a warning for the client that this check gets rejected, so it must follow the check of the logs.
  await expectAuthentication(cluster);
  await expectHelmTestToObserve(cluster);

  await drainTyphaNode(cluster);
  const rebootConnections = await rebootUnderTraffic(cluster, 3);
  await expectReadiness(cluster, /used by the runtime/);
  if (!isBuiltIn(network)) {
    await rebootWithoutPolicy(cluster);
    await rebootWithLateAgent(cluster);
    await checkNewNodes(cluster, network);
  }
  await uninstall(cluster, network);
  return { paths, rolloutConnections, rebootConnections };
}

interface Stage {
  /** The default of `--network`. */
  readonly network: Network;
  run(cluster: Cluster, network: Network): Promise<Record<string, number> | void>;
}

/** The stages that `--only` selects. Each gets a new cluster without nodes. */
const STAGES: Readonly<Record<string, Stage>> = {
  "without-manager": { network: "bulrush", run: withoutManager },
  "new-node": {
    network: "bridge",
    async run(cluster, network) {
      assert(!isBuiltIn(network), "On Bulrush's own network, new nodes get no taint");
      await addNodes(cluster, network, 1);
      await install(cluster, network);
      await checkNewNodes(cluster, network);
    },
  },
  reboot: {
    network: "bridge",
    async run(cluster, network) {
      await addNodes(cluster, network, 1);
      await install(cluster, network);
      await rebootWithLateAgent(cluster);
      await rebootWithoutPolicy(cluster);
    },
  },
  rollback: {
    network: "bridge",
    async run(cluster, network) {
      await addNodes(cluster, network, 1);
      await rebootAfterRollback(cluster);
    },
  },
};

export const realCluster: Scenario = {
  name: "real-cluster",
  summary:
    "The getting-started guide on a real Kubernetes cluster: install, enforce, reconfigure, drain, reboot, uninstall",
  outsideLab: true,
  skip: skipWithoutRoot,
  async run({ quick, only, network: selected = quick ? "bulrush" : undefined }) {
    const figures: Record<string, number> = {};
    if (only !== undefined) {
      const stages = only.map(
        (name) => STAGES[name] ?? assert.fail(`--only is '${name}', expected one of ${Object.keys(STAGES).join(", ")}`),
      );
      for (const stage of stages)
        Object.assign(figures, await withCluster((cluster) => stage.run(cluster, selected ?? stage.network)));
      return figures;
    }
    const networks: Network[] = selected === undefined ? ["ptp", "bridge", "bulrush"] : [selected];
    for (const network of networks) {
      progress(`Network: ${network}`);
      const counts = await withCluster((cluster) => (quick ? shortInstall : fullLifecycle)(cluster, network));
      for (const [name, count] of Object.entries(counts)) figures[`${network}.${name}`] = count;
    }
    return figures;
  },
};
