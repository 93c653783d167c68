import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { progress } from "@bulrush/testkit/tools/cache";
import { execa } from "execa";
import type { Cluster } from "../harness/real-cluster/cluster.ts";
import {
  buildClusterPolicySuite,
  installUpstreamCrd,
  runClusterPolicySuite,
} from "../harness/real-cluster/cluster-policy-suite.ts";
import { buildAgnhostArchive } from "../harness/real-cluster/images.ts";
import { addNodes, install, type Network, skipWithoutRoot } from "../harness/real-cluster/install.ts";
import { agnhostBinary, conformanceTools, installClusterTools } from "../harness/real-cluster/tools.ts";
import { withCluster } from "../harness/real-cluster/with-cluster.ts";
import type { Scenario } from "./scenario.ts";

/**
 * Number of Kubernetes NetworkPolicy e2e specs that must run: all 50, minus 3 that open SCTP sockets. Checking the
 * count detects a test filter that selects too few specs.
 */
const EXPECTED_SPECS = 47;
/** Number of ClusterNetworkPolicy tests that must pass: all 30, minus 4 that only open SCTP sockets. */
const EXPECTED_TESTS = 26;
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
  summary: "The upstream NetworkPolicy and ClusterNetworkPolicy suites on a real cluster, on two pod networks",
  outsideLab: true,
  skip: skipWithoutRoot,
  async run({ network: selected, suite }) {
    await installClusterTools();
    const tools = suite === "cluster-network-policy" ? undefined : await conformanceTools();
    const agnhost = await buildAgnhostArchive(await agnhostBinary());
    const clusterSuite = suite === "network-policy" ? undefined : await buildClusterPolicySuite();
    const networks: Network[] = selected === undefined ? ["bridge", "bulrush"] : [selected];
    const figures: Record<string, number> = {};
    for (const network of networks) {
      progress(`Network: ${network}`);
      await withCluster(async (cluster) => {
        await addNodes(cluster, network, 2);
        await cluster.importImage(agnhost);
        await installUpstreamCrd(cluster);
        await install(cluster, network);
        if (tools !== undefined) {
          const specs = await runSuite(cluster, tools);
          assert.equal(
            specs,
            EXPECTED_SPECS,
            `Expected ${EXPECTED_SPECS} specs to run on ${network}, but ${specs} did`,
          );
          figures[`${network}.specs`] = specs;
        }
        if (clusterSuite === undefined) return;
        const { passed, skippedProbes } = await runClusterPolicySuite(cluster, clusterSuite);
        assert.equal(
          passed,
          EXPECTED_TESTS,
          `Expected ${EXPECTED_TESTS} tests to run on ${network}, but ${passed} did`,
        );
        figures[`${network}.clusterPolicyTests`] = passed;
        figures[`${network}.skippedSctpProbes`] = skippedProbes;
      });
    }
    return figures;
  },
};
