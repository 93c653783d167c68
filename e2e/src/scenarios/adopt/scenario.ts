/**
 * Follows the adoption guide for a shop that Helm installs. All expectations come from the table of calls in shop.ts.
 *
 * The record must have exactly those calls and the kubelets' probes. The drafted policies must survive a new version, a
 * replaced node and new outside addresses: every call succeeds on its first attempt, and 200 others time out. As a
 * control, all 200 succeed once the policies are deleted.
 *
 * Every other namespace is drafted too, one of them by a tenant. Cluster DNS, a webhook and a database client must then
 * survive a restart of every pod, a new namespace and a new address of the API server.
 *
 * `--quick` runs on `flannel-like`. Only the full form replaces a node, and makes all calls after each change.
 */
import assert from "node:assert/strict";
import { seededRandom } from "@bulrush/base";
import { whyIncomplete } from "@bulrush/proto/flows";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import { CONTROL_PLANE, hostAddresses } from "../../harness/real-cluster/addresses.ts";
import { moveApiServer } from "../../harness/real-cluster/control-plane.ts";
import { DNS_PODS } from "../../harness/real-cluster/coredns.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT, DEADLINE_SECONDS } from "../../harness/real-cluster/deadline.ts";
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
import { Application, DROP_TIMEOUT } from "./application.ts";
import {
  admitNewNode,
  CHART_POLICY,
  DRAFT_FILE,
  expectBreakage,
  expectNothingToDraft,
  expectNoWarnings,
  expectUnusedRule,
  NETWORK_POLICY,
  RECORD_FILE,
  readDraft,
  storedPolicies,
} from "./draft.ts";
import { rotateAddresses } from "./outside.ts";
import { expectNoLegitimateDenial, expectObserved, expectTenantView, readRecord } from "./record.ts";
import {
  type Call,
  CALLS,
  DENIED_BY_CHART,
  LONG_LIVED,
  NAMESPACES,
  NEXT_CALLS,
  SCAN,
  unobservedCalls,
} from "./shop.ts";
import {
  adoptPlatform,
  deletePods,
  expectDnsInNewNamespace,
  LATER_NAMESPACE,
  PLATFORM_DRAFT_FILE,
} from "./platform.ts";
import { Tenant, TENANT_NAMESPACE } from "./tenant.ts";
import { expectGuardedWrite, installWebhook, WEBHOOK_NAMESPACE } from "./webhook.ts";

const UNOBSERVED_CALLS = 200;
const [NEXT_API_SERVER] = hostAddresses(250);
/** The namespaces that the scenario creates. */
export const ADOPT_NAMESPACES: readonly string[] = [
  ...NAMESPACES,
  WEBHOOK_NAMESPACE,
  TENANT_NAMESPACE,
  LATER_NAMESPACE,
];

/**
 * Returns whether a node reaches other nodes' pods from a tunnel address. That address is in the pod network, so no
 * subnet can admit the host-network clients of a future node, and `suggest` must say so.
 */
function hasTunnels(network: Network): boolean {
  return network === "flannel-like" || network === "bulrush";
}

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

/** Asserts that each call succeeds on its first attempt, and that the one-way datagrams arrive. */
async function expectWorking(application: Application, calls: readonly Call[]): Promise<void> {
  await application.expect("open", calls);
  await application.expectDelivered();
}

/** Records the application's traffic, and checks that the record survives a restart of Typha and the manager. */
async function observe(cluster: Cluster, application: Application, tenant: Tenant, network: Network): Promise<void> {
  if (isBuiltIn(network)) await installChart(cluster, network);
  await application.install();
  await Promise.all([installWebhook(cluster), tenant.install()]);
  await Promise.all([expectGuardedWrite(cluster, CONTROL_PLANE[0]), tenant.waitUntilReady()]);
  const installAndCall = async (): Promise<void> => {
    // On another CNI plugin's network, the pods and the long-lived connections are older than Bulrush.
    if (!isBuiltIn(network)) await installChart(cluster, network);
    await waitForFleet(cluster);
    progress("Observing the traffic, the Jobs and a port scan");
    await Promise.all([expectGuardedWrite(cluster, CONTROL_PLANE[0]), tenant.expectWorking(["audit"])]);
    await application.expect("refused", SCAN);
    await expectWorking(
      application,
      CALLS.filter((call) => call !== LONG_LIVED),
    );
    await waitFor("the record", async () => expectObserved(await readRecord(cluster)), CLUSTER_WAIT);
  };
  await application.whileConnected(() => tenant.whileConnected(installAndCall));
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

/** Applies the draft with a deadline, tests it, and rolls it back. Then applies it again, and confirms it. */
async function enforce(cluster: Cluster, application: Application): Promise<void> {
  const before = await storedPolicies(cluster);
  assert.deepEqual(
    before.map(({ metadata }) => metadata.annotations?.["meta.helm.sh/release-name"]),
    ["shop"],
  );
  await showGuide(cluster, "check-draft");
  await application.whileConnected(() => showGuide(cluster, "apply-draft"));
  await expectWorking(application, CALLS);
  assert.match(await showGuide(cluster, "review-denials"), /^No flows found/);

  progress((await bulrushctl(cluster, `rollback -f ${DRAFT_FILE}`)).stdout);
  assert.deepEqual(await storedPolicies(cluster), before);
  await bulrushctl(cluster, "status --wait");
  // The draft would drop the scan. A call that succeeds would show the same, but would enter the next draft.
  await Promise.all([application.expect("refused", SCAN), application.expect("dropped", [DENIED_BY_CHART])]);

  await showGuide(cluster, "apply-draft");
  await showGuide(cluster, "confirm-draft");
  assert.deepEqual(
    (await storedPolicies(cluster)).filter(({ metadata }) => metadata.name === CHART_POLICY),
    before,
  );
}

/** Adds a node with a new address and pod CIDR, drains `node-2` and deletes it. */
async function replaceNode(cluster: Cluster, application: Application, network: Network): Promise<void> {
  progress("Replacing node-2");
  await addNodes(cluster, network, 1);
  await application.importImage();
  await cluster.wait("condition=Ready", "nodes", "--all");
  await waitForFleet(cluster);
  await cluster.kubectl(
    "drain",
    "node-2",
    "--ignore-daemonsets",
    "--delete-emptydir-data",
    `--timeout=${DEADLINE_SECONDS}s`,
  );
  await cluster.removeNode(cluster.node("node-2"));
  await waitForFleet(cluster);
  await application.waitUntilReady();
  if (hasTunnels(network)) await admitNewNode(cluster);
}

/**
 * Gives the API server another address, and restarts the pods that the shop's upgrade does not replace. The short form
 * changes only the address from which the API server calls, and leaves Bulrush running.
 */
async function changePlatform(cluster: Cluster, application: Application, quick: boolean): Promise<void> {
  progress("Moving the API server, and restarting cluster DNS, the webhook and the tenant's pods");
  await cluster.controlPlane.shell(`ip address add ${NEXT_API_SERVER}/24 dev br0`);
  if (!quick) await moveApiServer(cluster.controlPlane, NEXT_API_SERVER);
  const inNamespace = (name: string): string[] => ["--all-namespaces", `--field-selector=metadata.namespace=${name}`];
  const system = quick ? DNS_PODS : inNamespace("kube-system");
  const selections = [system, inNamespace(WEBHOOK_NAMESPACE), inNamespace(TENANT_NAMESPACE)];
  await Promise.all(selections.map((selection) => deletePods(cluster, ...selection)));
  if (!quick) await waitForFleet(cluster);
  await application.waitUntilReady();
}

/** Changes everything that a draft must not depend on. */
async function change(cluster: Cluster, application: Application, network: Network, quick: boolean): Promise<void> {
  // The short form makes all calls only once, after the last change.
  const check = async (): Promise<void> => (quick ? undefined : expectWorking(application, [...CALLS, ...NEXT_CALLS]));
  await changePlatform(cluster, application, quick);
  await application.shipNextVersion();
  await check();
  await application.upgrade();
  await check();
  if (!quick) await replaceNode(cluster, application, network);
  await check();
  progress("Changing the addresses of the outside hosts");
  await rotateAddresses(cluster.controlPlane);
}

/** Installs Bulrush and adopts policy. The cluster must have two nodes, of which the full form replaces one. */
export async function adoptOn(
  cluster: Cluster,
  network: Network,
  { quick, seed }: ScenarioOptions,
): Promise<ScenarioFigures> {
  const application = new Application(cluster);
  const tenant = new Tenant(cluster);
  const legitimate = [...CALLS, ...NEXT_CALLS];
  const unobserved = unobservedCalls(UNOBSERVED_CALLS, seededRandom(seed));
  await addDefaultStorage(cluster);
  await observe(cluster, application, tenant, network);
  const output = await showGuide(cluster, "suggest-policies");
  const { policies, lines } = readDraft(cluster, output);
  assert.equal(
    /^warning: .*new node/m.test(output),
    hasTunnels(network),
    "Only tunnels need a warning about new nodes",
  );
  await enforce(cluster, application);
  await expectNoWarnings(cluster, quick);
  const rules = await expectBreakage(cluster, policies, quick);
  await expectTenantView(cluster);
  await Promise.all([adoptPlatform(cluster), tenant.adopt(!isBuiltIn(network))]);
  await change(cluster, application, network, quick);

  progress(`Making the ${legitimate.length} legitimate calls and ${unobserved.length} others`);
  await expectWorking(application, legitimate);
  await tenant.waitUntilReady();
  await tenant.expectWorking();
  await expectGuardedWrite(cluster, NEXT_API_SERVER);
  await expectDnsInNewNamespace(cluster);
  if (!quick) await application.expect("dropped", unobserved);
  await tenant.commitAndRemoveRule();

  // The shop's own policies must deny the calls, without the help of its peers' policies.
  await kubectl(cluster, `delete -f ${PLATFORM_DRAFT_FILE}`);
  await bulrushctl(cluster, "status --wait");
  await application.expect("dropped", unobserved);
  await expectNoLegitimateDenial(cluster);
  // Neither the changes nor the denied calls may change the draft.
  await expectNothingToDraft(cluster);
  await expectUnusedRule(cluster);

  // The control comes last, because its calls enter the record.
  progress("Deleting the policies, after which the unobserved calls must succeed");
  await kubectl(cluster, `delete -f ${DRAFT_FILE}`);
  await kubectl(cluster, `delete -n shop ${NETWORK_POLICY}/${CHART_POLICY}`);
  await bulrushctl(cluster, "status --wait");
  await application.expect("open", unobserved, DROP_TIMEOUT);
  return { policies: policies.length, lines, rules, allowed: legitimate.length, denied: unobserved.length };
}

export const adopt: Scenario = {
  name: "adopt",
  summary:
    "On a real cluster, policies drafted for a Helm release survive its changes, and deny 200 unobserved connections",
  outsideLab: true,
  skip: skipWithoutRoot,
  async run(options) {
    const defaults: Network[] = options.quick ? ["flannel-like"] : ["bridge", "bulrush"];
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
