/**
 * Builds and signs a release, pushes it to a local registry and verifies it as the guides do. The arm64 images are
 * inspected but not run.
 *
 * It then installs the earlier release (see build.ts), which needs the Git history, and follows the upgrade guide there
 * and back. Typha or the agents are held back until policy changes have taken effect in the mixed state. Throughout, no
 * allowed connection may lose a SYN and no denied one may open. The flow record and a tuned upper bound must survive,
 * and so must the CNI gate and the startup taint. The upgrade runs beside the bridge plugin, and on Bulrush's own network.
 *
 * `--quick` builds only for amd64, uses only the bridge, and holds back only Typha.
 */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { REPOSITORY } from "../../harness/paths.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { followGuide } from "../../harness/real-cluster/guide.ts";
import { addNodes, type Network, skipWithoutRoot } from "../../harness/real-cluster/install.ts";
import { installClusterTools } from "../../harness/real-cluster/tools.ts";
import { withCluster } from "../../harness/real-cluster/with-cluster.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "../scenario.ts";
import { checkBinaries, checkCli, checkProvenance, checkSboms, checkSignatures } from "./artifacts.ts";
import {
  type Architecture,
  buildRelease,
  COMPONENTS,
  currentVersion,
  generateKeys,
  pushEarlierRelease,
  type Release,
} from "./build.ts";
import { checkDownloadGuides } from "./guides.ts";
import { tuneLimit } from "./operator-state.ts";
import { relayRegistry, withRegistry } from "./registry.ts";
import { installRelease, upgradeAndRollBack } from "./upgrade.ts";

/** Runs `action` on a new cluster of two nodes, which has installed `release` from the registry. */
function withInstalled(
  release: Release,
  network: Network,
  action: (cluster: Cluster) => Promise<unknown>,
): Promise<void> {
  return withCluster(
    async (cluster) => {
      await addNodes(cluster, network, 2);
      await relayRegistry(cluster);
      await installRelease(cluster, network, release);
      await action(cluster);
    },
    { preload: false },
  );
}

async function checkRelease(
  { quick, network: selected = quick ? "bridge" : undefined }: ScenarioOptions,
  scratch: string,
): Promise<ScenarioFigures> {
  assert(selected !== "bgp", "The bgp scenario tests an upgrade in BGP mode");
  const networks: Network[] = selected === undefined ? ["bridge", "bulrush"] : [selected];
  const architectures: Architecture[] = quick ? ["amd64"] : ["amd64", "arm64"];
  const earlier = await pushEarlierRelease();
  const { privateKey, publicKey } = await generateKeys(join(scratch, "cosign"));
  const flags = [`--version=${currentVersion()}`];
  const current = await buildRelease(REPOSITORY, join(scratch, "release"), privateKey, architectures, flags);
  const { stdout: commit } = await execa({ cwd: REPOSITORY })`git rev-parse HEAD`;

  const figures: Record<string, number | string> = { from: earlier.version, to: current.version };
  await checkSignatures(current, publicKey, scratch);
  await checkProvenance(current, publicKey, commit);
  figures["sbomPackages"] = await checkSboms(current, publicKey, architectures);
  for (const architecture of architectures)
    figures[`${architecture}Binaries`] = await checkBinaries(current, architecture, scratch);
  await checkCli(current, scratch);
  await checkDownloadGuides(current, publicKey, scratch);

  await withInstalled(current, selected ?? "bulrush", (cluster) => followGuide(cluster, "verify"));
  for (const network of networks)
    await withInstalled(earlier, network, async (cluster) => {
      await tuneLimit(cluster);
      for (const held of quick ? (["typha"] as const) : COMPONENTS) {
        const connections = await upgradeAndRollBack(cluster, network, earlier, current, held);
        figures[`${network}.${held}Held.connections`] = connections;
      }
    });
  return figures;
}

export const release: Scenario = {
  name: "release",
  summary: "A signed release in a registry: verify it, upgrade to it from an earlier one under traffic, and roll back",
  outsideLab: true,
  skip: () => skipWithoutRoot() || (process.arch !== "x64" && "the scenario runs the amd64 release"),
  async run(options) {
    await installClusterTools();
    const scratch = mkdtempSync(join(tmpdir(), "bulrush-release-"));
    try {
      return await withRegistry(scratch, () => checkRelease(options, scratch));
    } finally {
      rmSync(scratch, { recursive: true });
    }
  },
};
