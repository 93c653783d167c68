import { join } from "node:path";
import { must } from "@bulrush/base";
import { openRouteConnection } from "@bulrush/netlink";
import { ADMIN_TOKEN, writeKubeconfig } from "../harness/kube/kube-files.ts";
import { probesFor, waitForVerdicts } from "../harness/lab/cells.ts";
import { Lab } from "../harness/lab/lab.ts";
import { WORK_DIR } from "../harness/lab/layout.ts";
import { KubernetesStore } from "../harness/lab/kubernetes-store.ts";
import { sampleCases } from "../harness/oracles/network-policy-cases.ts";
import { cellsOf, resourcesOf } from "../harness/oracles/network-policy-fixture.ts";
import type { Scenario } from "./scenario.ts";

/**
 * Cluster IP of the `kubernetes` Service. The test assigns it to the loopback device of the network namespace that
 * routes between the hosts.
 */
const SERVICE_ADDRESS = "10.96.0.1";
const HOSTS = ["host-a", "host-b"] as const;
const QUICK_CASES = 5;
const FULL_CASES = 64;

/** Creates a test cluster whose agents watch the API server directly, without Typha. Does not start the agents. */
async function openDirectCluster(workDir: string): Promise<{ readonly cluster: Lab; readonly store: KubernetesStore }> {
  const kubeconfig = join(workDir, "agent.kubeconfig");
  let opened: KubernetesStore | undefined;
  const cluster = await Lab.create({
    workDir,
    manifestDir: join(workDir, "manifests"),
    // The test cluster's virtual network already exists when `openStore` is called.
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

/**
 * ```
 *  kube-apiserver + etcd (fabric, 10.96.0.1) <─list, watch─ agent (host-a), agent (host-b) ─netlink─> kernels
 * ```
 * Without Typha, agents do not acknowledge updates, so each step probes until it observes the expected verdicts.
 */
export const direct: Scenario = {
  name: "direct",
  summary: "Agents that watch a real API server without Typha enforce the NetworkPolicy test cases",
  needsKube: true,
  async run({ quick, seed, progress }) {
    const { cluster, store } = await openDirectCluster(WORK_DIR);
    const totals = { cases: 0, steps: 0, cells: 0 };
    try {
      for (const testCase of sampleCases(quick ? QUICK_CASES : FULL_CASES, seed)) {
        for (const [i, step] of testCase.steps.entries()) {
          const resources = resourcesOf(step);
          const { problems, updates } = await store.sync(resources);
          if (problems.length > 0) throw new Error(`The API server rejected resources: ${problems.join("; ")}`);
          cluster.reconcile(resources, updates);
          for (const host of HOSTS) if (!cluster.hasAgent(host)) cluster.startAgent(host);
          const probes = probesFor(cluster.network, cellsOf(step));
          await waitForVerdicts(`${testCase.title}, step ${i}`, cluster.prober, probes);
          totals.cells += probes.length;
          totals.steps++;
        }
        totals.cases++;
        progress(`${totals.cases} cases, ${totals.cells} probes passed`);
      }
    } catch (error) {
      throw new Error(`${cluster.logs()}\n${(error as Error).message}`);
    } finally {
      await cluster.stop();
    }
    return { ...totals, wrong: 0 };
  },
};
