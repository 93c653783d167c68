import { join } from "node:path";
import { must } from "@bulrush/base";
import { openRouteConnection } from "@bulrush/netlink";
import { ADMIN_TOKEN, writeKubeconfig } from "../harness/kube/kube-files.ts";
import { probesFor, waitForVerdicts } from "../harness/lab/cells.ts";
import { LabCluster } from "../harness/lab/cluster.ts";
import { KubernetesStore } from "../harness/lab/kubernetes-store.ts";
import { cellsOf, loadOracleCases, type OracleCase } from "../harness/oracles/network-policy-cases.ts";
import { OracleWorld } from "../harness/oracles/network-policy-fixture.ts";
import { WORK_DIR } from "../harness/lab/guarded-fixture.ts";
import { someCases } from "./oracle-kernel.ts";
import type { Scenario } from "./scenario.ts";

/** The address of the Service `kubernetes`: that of the fabric's loopback device here. */
const SERVICE_ADDRESS = "10.96.0.1";
const HOSTS = ["host-a", "host-b"] as const;
const QUICK_CASES = 5;

/** A cluster without Typha: agents that are started in it read the API server themselves. No agent runs yet. */
export async function openDirectCluster(
  workDir: string,
): Promise<{ readonly cluster: LabCluster; readonly store: KubernetesStore }> {
  const kubeconfig = join(workDir, "agent.kubeconfig");
  let opened: KubernetesStore | undefined;
  const cluster = await LabCluster.create({
    workDir,
    manifestDir: join(workDir, "manifests"),
    // The lab's wires are there when the store is opened.
    openStore: async () => {
      const routes = openRouteConnection();
      const device = must(routes.link("lo"), "a loopback device").index;
      routes.write({ kind: "replace-address", address: { device, address: `${SERVICE_ADDRESS}/32` } });
      routes.close();
      opened = await KubernetesStore.start({ extraArgs: ["--bind-address=0.0.0.0"] });
      const { files, port } = opened.server;
      writeKubeconfig(kubeconfig, `https://${SERVICE_ADDRESS}:${port}`, files.caPem, ADMIN_TOKEN);
      return opened;
    },
    agentEnv: {
      FELIX_TYPHAADDR: "",
      DATASTORE_TYPE: "kubernetes",
      KUBECONFIG: kubeconfig,
      CALICO_API_GROUP: "projectcalico.org/v3",
    },
  });
  return { cluster, store: must(opened, "a store") };
}

function chosenCases(quick: boolean): readonly OracleCase[] {
  const cases = someCases(loadOracleCases());
  if (!quick) return cases;
  return cases.filter((_, i) => i % Math.ceil(cases.length / QUICK_CASES) === 0);
}

/**
 * ```
 *  kube-apiserver + etcd (fabric, 10.96.0.1) <─list, watch─ agent (host-a), agent (host-b) ─netlink─> kernels
 * ```
 * Nobody acknowledges anything: packets are tried until the verdicts are the oracle's.
 */
export const direct: Scenario = {
  name: "direct",
  summary: "agents on a real kube-apiserver without Typha: the oracle's verdicts through real packets",
  needsKube: true,
  async run({ quick, progress }) {
    const { cluster, store } = await openDirectCluster(WORK_DIR);
    const totals = { cases: 0, steps: 0, cells: 0 };
    try {
      for (const one of chosenCases(quick)) {
        const world = new OracleWorld();
        for (const [i, step] of one.steps.entries()) {
          for (const action of step.actions) world.apply(action);
          const resources = world.resources();
          const { problems, updates } = await store.sync(resources);
          if (problems.length > 0) throw new Error(`The API server rejected resources: ${problems.join("; ")}`);
          cluster.reshape(resources, updates);
          for (const host of HOSTS) if (!cluster.hasAgent(host)) cluster.startAgent(host);
          const probes = probesFor(cluster.network, cellsOf(step));
          await waitForVerdicts(`${one.description}, step ${i}`, cluster.prober, probes);
          totals.cells += probes.length;
          totals.steps++;
        }
        totals.cases++;
        progress(`${totals.cases} cases, ${totals.cells} cells as the oracle says`);
      }
    } catch (error) {
      throw new Error(`${cluster.logs()}\n${(error as Error).message}`);
    } finally {
      await cluster.stop();
    }
    return { ...totals, wrong: 0 };
  },
};
