/** `npm run cluster -- [NETWORK]`: runs a two-node cluster, with our images loaded, until it is interrupted. */
import { progress } from "@bulrush/testkit/tools/cache";
import { CNI_NETWORKS } from "./cni.ts";
import { REGISTRY } from "./images.ts";
import { keepRunning, withCluster } from "./with-cluster.ts";

const [argument] = process.argv.slice(2);
const network = CNI_NETWORKS.find((name) => name === argument);
if (network !== argument) {
  process.stderr.write(
    `Usage: npm run cluster -- [${CNI_NETWORKS.join("|")}]\n\nRuns a two-node cluster with this pod network, or none.\n`,
  );
  process.exit(argument === "--help" ? 0 : 2);
}
await withCluster(async (cluster) => {
  await cluster.addNodes(2);
  if (network !== undefined) await cluster.installCni(network);
  progress(`Bulrush's images are loaded. Install the chart with --set image.repository=${REGISTRY}`);
  await keepRunning(cluster);
});
