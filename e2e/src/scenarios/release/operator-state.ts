/** The state that an operator has built up before an upgrade: a flow record and a tuned upper bound of the connection limit. */
import assert from "node:assert/strict";
import { join } from "node:path";
import type { FleetView } from "@bulrush/proto/admin";
import { type FlowRecord, peerName, type RecordedFlow } from "@bulrush/proto/flows";
import { waitFor } from "@bulrush/testkit";
import { earlierBundle } from "../../harness/earlier-release.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { followGuide, USE_CTL } from "../../harness/real-cluster/guide.ts";
import { withoutDisruption } from "../../harness/real-cluster/lifecycle.ts";
import { quote } from "../../harness/real-cluster/sandbox.ts";
import { bulrushctl } from "../mistakes/clients.ts";
import { expectChangesToApply } from "./changes.ts";

/** The upper bound that the operator sets before the upgrade. The chart's default is 10,000. */
const TUNED_UPPER = 500;
/** The chart's default lower bound, which the operator leaves alone. */
const DEFAULT_LOWER = 1;

/** Runs the earlier release's bulrushctl, which must also work with the next release. */
async function earlierCtl({ controlPlane }: Cluster, args: string): Promise<string> {
  const program = join(await earlierBundle(), "bin/bulrushctl");
  return controlPlane.shell(`${USE_CTL}; ${quote(program)} ${args}`);
}

/** Sets the upper bound with the earlier release's bulrushctl, on a cluster that runs that release. */
export async function tuneLimit(cluster: Cluster): Promise<void> {
  await earlierCtl(cluster, `limits set --upper ${TUNED_UPPER}`);
  await expectTunedLimit(cluster);
}

/** Waits until every Typha replica has the tuned upper bound, according to the bulrushctl of each release. */
export async function expectTunedLimit(cluster: Cluster): Promise<void> {
  const expected = { lower: DEFAULT_LOWER, upper: TUNED_UPPER, tuned: ["upper"] };
  const check = async (): Promise<void> => {
    const { stdout: current } = await bulrushctl(cluster, "status -o json");
    const earlier = await earlierCtl(cluster, "status -o json");
    for (const output of [current, earlier]) {
      const { typhas } = JSON.parse(output) as FleetView;
      assert(typhas.length > 0, output);
      for (const { report } of typhas) {
        assert(report, output);
        const { limits, connections } = report.status;
        // `connections.limit` is the bound at which the server rejects clients, so the setting must also be in effect.
        assert.deepEqual({ lower: limits.settings.lower, upper: connections.limit, tuned: limits.tuned }, expected);
      }
    }
  };
  await waitFor("the tuned upper bound", check, CLUSTER_WAIT);
}

/** Makes allowed and denied connections between pods that are then deleted, and returns the record. */
export async function fillRecord(cluster: Cluster, image: string): Promise<readonly RecordedFlow[]> {
  await withoutDisruption(cluster, () => expectChangesToApply(cluster, image));
  const read = async (): Promise<readonly RecordedFlow[]> => {
    const { flows } = JSON.parse(await earlierCtl(cluster, "flows -n default -o json")) as FlowRecord;
    const toCanaries = flows.filter(({ destination }) => destination.name.startsWith("canary"));
    assert.deepEqual(new Set(toCanaries.map(({ decision }) => decision.verdict)), new Set(["allow", "deny"]));
    return flows;
  };
  return waitFor("the flows to be uploaded", read, CLUSTER_WAIT);
}

/** Waits until the record has each flow of `history` with its first time, which no later connection can provide. */
export async function expectHistory(cluster: Cluster, history: readonly RecordedFlow[]): Promise<void> {
  const check = async (): Promise<void> => {
    const { stdout } = await bulrushctl(cluster, "flows -n default -o json");
    const byText = Map.groupBy((JSON.parse(stdout) as FlowRecord).flows, describeFlow);
    const lost = history.filter((old) => !byText.get(describeFlow(old))?.some(({ firstMs }) => firstMs <= old.firstMs));
    assert.deepEqual(lost.map(describeFlow), []);
  };
  await waitFor("the record to have its history", check, CLUSTER_WAIT);
}

function describeFlow({ direction, source, destination, protocol, port, decision }: RecordedFlow): string {
  return `${direction} ${peerName(source)} -> ${peerName(destination)} ${protocol}/${port} ${decision.verdict}`;
}

/** Follows the guide to back up or restore the record. A copy of the volume's directory serves as its snapshot. */
export async function copyVolume(cluster: Cluster, action: "back up" | "restore"): Promise<void> {
  const script =
    action === "back up" ? "rm -rf backup; cp -a ../volume backup" : "rm -r ../volume/*; cp -a backup/. ../volume";
  await followGuide(cluster, "stop-manager");
  await cluster.controlPlane.shell(script);
  await followGuide(cluster, "start-manager");
}
