/** `npm run cluster -- [ptp|bridge]`: runs a two-node cluster, with our images loaded, until it is interrupted. */
import { progress } from "./cache.ts";
import { REGISTRY } from "./images.ts";
import { keepRunning, withCluster } from "./with-cluster.ts";

const [plugin] = process.argv.slice(2);
if (plugin !== undefined && plugin !== "ptp" && plugin !== "bridge") {
  process.stderr.write(
    "Usage: npm run cluster -- [ptp|bridge]\n\nRuns a two-node cluster with this CNI plugin, or none.\n",
  );
  process.exit(plugin === "--help" ? 0 : 2);
}
await withCluster(async (cluster) => {
  await cluster.addNodes(2);
  if (plugin !== undefined) await cluster.installCni(plugin);
  progress(`Bulrush's images are loaded. Install the chart with --set image.repository=${REGISTRY}`);
  await keepRunning(cluster);
});
