import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";
import { progress } from "../harness/real-cluster/cache.ts";
import type { Cluster } from "../harness/real-cluster/cluster.ts";
import { buildAgnhostArchive } from "../harness/real-cluster/images.ts";
import { addNodes, install, type Network, skipWithoutRoot } from "../harness/real-cluster/install.ts";
import { conformanceTools, installClusterTools } from "../harness/real-cluster/tools.ts";
import { withCluster } from "../harness/real-cluster/with-cluster.ts";
import type { Scenario } from "./scenario.ts";

/**
 * Number of Kubernetes NetworkPolicy e2e specs that must run: all 50, minus 3 that open SCTP sockets. Checking the
 * count detects a test filter that selects too few specs.
 */
const EXPECTED_SPECS = 47;
/** Number of specs run in parallel. It can exceed the core count because specs mostly wait for connection timeouts. */
const PARALLEL_SPECS = 4;

type GinkgoReport = [{ SpecReports: { LeafNodeType: string; State: string }[] }];

/** Runs Kubernetes' NetworkPolicy e2e suite and returns the number of specs that passed. Throws if any spec fails. */
async function runSuite({ controlPlane }: Cluster, tools: string): Promise<number> {
  const ginkgo = [
    `--procs=${PARALLEL_SPECS}`,
    "--label-filter=!Feature:SCTPConnectivity",
    "--json-report=report.json",
    `--output-dir=${controlPlane.directory}`,
    "--timeout=1h",
    "--no-color",
  ];
  const suite = ["--provider=skeleton", "--disable-log-dump", "--dump-logs-on-failure=false"];
  const run = execa({ cwd: controlPlane.directory, stdio: ["ignore", 2, 2] });
  await run`${controlPlane.enter} ${tools}/ginkgo ${ginkgo} ${tools}/netpol.test -- ${suite}`;
  const [report] = JSON.parse(readFileSync(join(controlPlane.directory, "report.json"), "utf8")) as GinkgoReport;
  return report.SpecReports.filter((spec) => spec.LeafNodeType === "It" && spec.State === "passed").length;
}

export const conformance: Scenario = {
  name: "conformance",
  summary:
    "Kubernetes' own NetworkPolicy suite on a real cluster, with the bridge plugin and with Bulrush's networking",
  outsideLab: true,
  skip: skipWithoutRoot,
  async run({ network: selected }) {
    await installClusterTools();
    const tools = await conformanceTools();
    const agnhost = await buildAgnhostArchive(join(tools, "agnhost"));
    const networks: Network[] = selected === undefined ? ["bridge", "bulrush"] : [selected];
    const figures: Record<string, number> = {};
    for (const network of networks) {
      progress(`Network: ${network}`);
      const passed = await withCluster(async (cluster) => {
        await addNodes(cluster, network, 2);
        for (const node of cluster.nodes)
          await node.sandbox.run(["ctr", "--namespace=k8s.io", "images", "import", agnhost]);
        await install(cluster, network);
        return await runSuite(cluster, tools);
      });
      assert.equal(passed, EXPECTED_SPECS, `Expected ${EXPECTED_SPECS} specs to run on ${network}, but ${passed} did`);
      figures[`${network}.specs`] = passed;
    }
    return figures;
  },
};
