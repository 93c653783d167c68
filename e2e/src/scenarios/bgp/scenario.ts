/**
 * Follows the BGP guide on three dual-stack nodes that peer with FRR. A client behind that router and the nodes reach
 * each other only through routes from BGP. The scenario checks a mesh, a reflector, Services, refused routes, status,
 * BFD, an upgrade that loses no datagram, and the uninstall.
 *
 * The full form first checks two IPv4 designs in network namespaces: two racks with two switches each, and a Service
 * range that equals the LAN.
 *
 * `--quick` skips the upgrade and the new pods after the uninstall, and only prints the times.
 */
import { join } from "node:path";
import { progress } from "@bulrush/testkit/tools/cache";
import { execa } from "execa";
import { PID_NAMESPACE } from "../../harness/lab/enter.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { followGuide } from "../../harness/real-cluster/guide.ts";
import { installChart, skipWithoutRoot } from "../../harness/real-cluster/install.ts";
import { enforce, uninstall } from "../../harness/real-cluster/lifecycle.ts";
import { frrPackages } from "../../harness/real-cluster/tools.ts";
import { withCluster } from "../../harness/real-cluster/with-cluster.ts";
import { deployWorkloads } from "../../harness/real-cluster/workloads.ts";
import { LimitError, type Scenario, type ScenarioFigures } from "../scenario.ts";
import { expectRouterRoutes, expectTopology, joinNode, loseNode, REFLECTOR, refusePodsAsPeers } from "./peering.ts";
import { expectNodeStatus, expectStatus, reportMissingSecret } from "./reports.ts";
import { PASSWORD, ROUTER, Router } from "./router.ts";
import { advertiseServices, deployWeb, expectOutsideTraffic, moveEndpoints } from "./services.ts";
import { upgradeUnderTraffic } from "./upgrade.ts";

const LIMITS = { endpointMs: 2000, deadNodeMs: 1000 };

/** Runs sites.ts in namespaces of its own. FRR needs the real root user. */
async function checkSites(): Promise<void> {
  const program = [process.execPath, ...process.execArgv, join(import.meta.dirname, "sites.ts"), await frrPackages()];
  await execa("unshare", ["--net", "--mount", ...PID_NAMESPACE, ...program], {
    stderr: "inherit",
    killSignal: "SIGKILL",
  });
}

async function checkBgp(cluster: Cluster, quick: boolean): Promise<ScenarioFigures> {
  const [router] = await Promise.all([Router.start(cluster), cluster.addNodes(3)]);
  await installChart(cluster, "bgp");
  await followGuide(cluster, "bgp-router", { variables: { ROUTER: ROUTER[0], ROUTER_V6: ROUTER[1], PASSWORD } });
  await advertiseServices(cluster);
  await deployWeb(cluster);
  await deployWorkloads(cluster);

  await expectTopology(cluster, router, "mesh");
  await expectRouterRoutes(cluster, router);
  await refusePodsAsPeers(cluster);
  let paths = await expectOutsideTraffic(cluster, router);
  paths += await enforce(cluster, "none");
  await expectNodeStatus(cluster);
  // Three nodes have three peers each, in two IP families.
  await reportMissingSecret(cluster, 18);

  await followGuide(cluster, "bgp-reflector", { node: REFLECTOR });
  await expectTopology(cluster, router, "reflector");
  const endpointMs = await moveEndpoints(cluster, router);
  const joined = await joinNode(cluster, router);
  await expectTopology(cluster, router, "reflector");
  await expectStatus(cluster, / 20 of 20 sessions established/, /exit 0$/);
  const deadNodeMs = await loseNode(cluster, router);
  const times = { endpointMs, ...joined, deadNodeMs };
  progress(`Times: ${JSON.stringify(times)}`);

  await expectTopology(cluster, router, "reflector");
  paths += await expectOutsideTraffic(cluster, router);
  paths += await enforce(cluster, "allow");
  const upgrade = quick ? {} : { upgradePackets: await upgradeUnderTraffic(cluster, router, 10_000) };
  if (!quick) await followGuide(cluster, "verify");
  await uninstall(cluster, "bgp", { checkPods: !quick });
  return { paths, ...times, ...upgrade };
}

export const bgp: Scenario = {
  name: "bgp",
  summary: "BGP with FRR routers: mesh, reflector, Services, BFD, an upgrade without loss, two racks and a LAN",
  outsideLab: true,
  skip: skipWithoutRoot,
  async run({ quick }) {
    if (!quick) await checkSites();
    const figures = await withCluster((cluster) => checkBgp(cluster, quick));
    // The short form also runs on busy machines, so it only prints the times.
    for (const [name, limit] of quick ? [] : Object.entries(LIMITS))
      if (!(Number(figures[name]) <= limit))
        throw new LimitError(`${name} is ${figures[name]}, above the limit of ${limit}`, figures);
    return figures;
  },
};
