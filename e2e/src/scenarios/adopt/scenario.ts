import assert from "node:assert/strict";
import { seededRandom } from "@bulrush/base";
import { whyIncomplete } from "@bulrush/proto/flows";
import { waitFor } from "@bulrush/testkit";
import { progress } from "../../harness/real-cluster/cache.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { followGuide } from "../../harness/real-cluster/guide.ts";
import {
  addNodes,
  installChart,
  isBuiltIn,
  type Network,
  skipWithoutRoot,
  waitForRollout,
} from "../../harness/real-cluster/install.ts";
import { addDefaultStorage } from "../../harness/real-cluster/storage.ts";
import { withCluster } from "../../harness/real-cluster/with-cluster.ts";
import { bulrushctl, kubectl } from "../mistakes/clients.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "../scenario.ts";
import { Application } from "./application.ts";
import {
  DRAFT_FILE,
  expectBreakage,
  expectNoWarnings,
  expectUnusedRule,
  RECORD_FILE,
  readDraft,
  removalsOf,
} from "./draft.ts";
import { BASE_OBJECTS } from "./manifests.ts";
import { expectObserved, expectTenantView, readRecord } from "./record.ts";
import { type Call, CALLS, LONG_LIVED, UNANSWERED, unobservedCalls } from "./shop.ts";

const UNOBSERVED_CALLS = 200;
/** Only ends a call that should have succeeded. */
const CALL_TIMEOUT = "30s";
/** An unobserved call counts as dropped after this time. Without the policies, it must succeed within the same time. */
const DROP_TIMEOUT = "3s";

/** Follows a step of the guide in the directory that has the draft, and prints its output. */
async function showGuide(cluster: Cluster, step: string): Promise<string> {
  const output = await followGuide(cluster, step, { directory: cluster.controlPlane.directory });
  progress(output);
  return output;
}

async function waitForFleet(cluster: Cluster): Promise<void> {
  await waitForRollout(cluster);
  await bulrushctl(cluster, "status --wait");
}

/** Records the application's traffic, and checks that the record survives a restart of Typha and the manager. */
async function observe(cluster: Cluster, application: Application, network: Network): Promise<void> {
  if (isBuiltIn(network)) await installChart(cluster, network);
  await application.start();
  await application.whileConnected(async () => {
    // On another CNI plugin's network, the pods and the long-lived connection are older than Bulrush.
    if (!isBuiltIn(network)) await installChart(cluster, network);
    await waitForFleet(cluster);
    progress("Observing the traffic, and a scheduled run of the CronJob");
    await application.expect("refused", [UNANSWERED], CALL_TIMEOUT);
    await application.expect(
      "open",
      CALLS.filter((call) => call !== LONG_LIVED),
      CALL_TIMEOUT,
    );
    await waitFor("the record", async () => expectObserved(await readRecord(cluster)), CLUSTER_WAIT);
  });
  progress("Restarting every Typha and the manager");
  const restartMs = Date.now();
  await cluster.kubectl(
    "delete",
    "pods",
    "--namespace=kube-system",
    "--selector=k8s-app in (calico-typha,bulrush-manager)",
  );
  await waitForFleet(cluster);
  const record = await readRecord(cluster);
  cluster.controlPlane.write(RECORD_FILE, record);
  expectObserved(record);
  const coverage = record.coverage?.find(({ namespace }) => namespace === "shop") ?? assert.fail("No coverage of shop");
  assert.ok(coverage.fromMs < restartMs, JSON.stringify(coverage));
  assert.deepEqual(whyIncomplete(record, ["shop"]), []);
  await showGuide(cluster, "observe-traffic");
}

/** Applies the draft with a deadline, tests it and confirms it. */
async function enforce(cluster: Cluster, application: Application, unobserved: readonly Call[]): Promise<void> {
  await showGuide(cluster, "check-draft");
  await application.whileConnected(() => showGuide(cluster, "apply-draft"));
  progress(`Making the ${CALLS.length} observed calls and ${unobserved.length} others`);
  await application.expect("open", CALLS, CALL_TIMEOUT);
  assert.match(await showGuide(cluster, "review-denials"), /^No flows found/);
  await showGuide(cluster, "confirm-draft");
  await application.expect("dropped", unobserved, DROP_TIMEOUT);
}

/** Installs Bulrush and adopts policy. The cluster must have two nodes. */
export async function adoptOn(
  cluster: Cluster,
  network: Network,
  { quick, seed }: ScenarioOptions,
): Promise<ScenarioFigures> {
  const application = new Application(cluster);
  const unobserved = unobservedCalls(UNOBSERVED_CALLS, seededRandom(seed));
  await cluster.apply(...BASE_OBJECTS);
  await addDefaultStorage(cluster);
  await observe(cluster, application, network);
  await showGuide(cluster, "suggest-policies");
  const policies = readDraft(cluster);
  const removals = removalsOf(policies);
  await Promise.all([application.deploy(), expectTenantView(cluster)]);
  await expectNoWarnings(cluster, quick);
  await enforce(cluster, application, unobserved);
  await expectBreakage(cluster, removals, quick);
  // Neither the new pods nor the denied calls may change the draft.
  assert.equal((await bulrushctl(cluster, "suggest -n shop")).stdout, "");
  await expectUnusedRule(cluster);

  // The control comes last, because its calls enter the record.
  progress("Deleting the policies, after which the unobserved calls must succeed");
  await kubectl(cluster, `delete -f ${DRAFT_FILE}`);
  await bulrushctl(cluster, "status --wait");
  await application.expect("open", unobserved, DROP_TIMEOUT);
  return { policies: policies.length, rules: removals.length, allowed: CALLS.length, denied: unobserved.length };
}

export const adopt: Scenario = {
  name: "adopt",
  summary:
    "On a real cluster, policies drafted from recorded flows allow every observed connection and deny 200 others",
  outsideLab: true,
  skip: skipWithoutRoot,
  async run(options) {
    const defaults: Network[] = options.quick ? ["flannel-like"] : ["flannel-like", "bulrush"];
    const figures: Record<string, number | string> = {};
    for (const network of options.network ? [options.network] : defaults) {
      const result = await withCluster(async (cluster) => {
        await addNodes(cluster, network, 2);
        return adoptOn(cluster, network, options);
      });
      for (const [name, value] of Object.entries(result)) figures[`${network}.${name}`] = value;
    }
    return figures;
  },
};
