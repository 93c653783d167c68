/**
 * Upgrades and rolls back under traffic with the commands of the upgrade guide. Helm replaces Typha and the agents
 * concurrently, so a mixed state would last only seconds. Each step therefore holds one of them at its version.
 */
import assert from "node:assert/strict";
import { waitFor } from "@bulrush/testkit";
import { progress } from "@bulrush/testkit/tools/cache";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { followGuide } from "../../harness/real-cluster/guide.ts";
import type { Network } from "../../harness/real-cluster/install.ts";
import { withoutDisruption } from "../../harness/real-cluster/lifecycle.ts";
import { addDefaultStorage } from "../../harness/real-cluster/storage.ts";
import { deployWorkloads } from "../../harness/real-cluster/workloads.ts";
import { type Component, COMPONENTS, type Release } from "./build.ts";
import { expectChangesToApply } from "./changes.ts";
import { expectNodeGuards } from "./node-guards.ts";
import { copyVolume, expectHistory, expectTunedLimit, fillRecord } from "./operator-state.ts";
import { RELEASE_REGISTRY } from "./registry.ts";

const NAMESPACE = "--namespace=kube-system";
const APPS = { typha: "calico-typha", agent: "bulrush-agent", manager: "bulrush-manager" };
/** Helm keeps waiting while the agents are held, which can take longer than its default of 5 minutes. */
const HELM_TIMEOUT = "--timeout=9m";

/** A DaemonSet cannot be paused, so this policy forbids the deletion of pods that have the label `held`. */
const HOLD_POLICY = Object.entries({
  ValidatingAdmissionPolicy: {
    matchConstraints: {
      objectSelector: { matchLabels: { held: "true" } },
      resourceRules: [{ apiGroups: [""], apiVersions: ["v1"], operations: ["DELETE"], resources: ["pods"] }],
    },
    validations: [{ expression: "false", message: "The test holds this pod at its version" }],
  },
  ValidatingAdmissionPolicyBinding: { policyName: "hold", validationActions: ["Deny"] },
}).map(([kind, spec]) => ({ apiVersion: "admissionregistration.k8s.io/v1", kind, metadata: { name: "hold" }, spec }));

function setHeld(cluster: Cluster, component: Component, held: boolean): Promise<string> {
  return component === "typha"
    ? cluster.kubectl(NAMESPACE, "rollout", held ? "pause" : "resume", `deployment/${APPS.typha}`)
    : cluster.kubectl(NAMESPACE, "label", "pods", `--selector=k8s-app=${APPS.agent}`, held ? "held=true" : "held-");
}

interface Pod {
  readonly metadata: { name: string; deletionTimestamp?: string };
  readonly status: { containerStatuses?: [{ imageID: string; ready: boolean; restartCount: number }] };
}

/** Waits until each component runs only the image of its release, according to the container runtime. */
async function expectRunning(cluster: Cluster, releases: Readonly<Record<keyof typeof APPS, Release>>): Promise<void> {
  for (const component of [...COMPONENTS, "manager"] as const) {
    const { version, images } = releases[component];
    const image = images[component === "manager" ? "typha" : component];
    const check = async (): Promise<void> => {
      const { items } = await cluster.get<{ items: Pod[] }>("pods", NAMESPACE, `--selector=k8s-app=${APPS[component]}`);
      assert(items.length >= (component === "agent" ? cluster.nodes.length : 1), `Only ${items.length} pods exist`);
      for (const { metadata, status } of items) {
        const { imageID, ready, restartCount } = status.containerStatuses?.[0] ?? {};
        assert.deepEqual(
          { pod: metadata.name, imageID, ready, restartCount, terminating: "deletionTimestamp" in metadata },
          { pod: metadata.name, imageID: image, ready: true, restartCount: 0, terminating: false },
        );
      }
    };
    await waitFor(`every ${component} pod to run version ${version}`, check, CLUSTER_WAIT);
  }
}

/** Installs a release from its registry on nodes that have no image of Bulrush, and starts the test pods. */
export async function installRelease(cluster: Cluster, network: Network, release: Release): Promise<void> {
  for (const { sandbox } of cluster.nodes)
    assert.doesNotMatch(await sandbox.shell("ctr --namespace=k8s.io images list --quiet"), /bulrush/);
  progress(`Installing version ${release.version} from ${RELEASE_REGISTRY}`);
  await cluster.apply(...HOLD_POLICY);
  await addDefaultStorage(cluster);
  await cluster.controlPlane.shell(`
    helm install bulrush oci://${RELEASE_REGISTRY}/charts/bulrush --version ${release.version} --plain-http \
      ${NAMESPACE} --wait --set networking.enabled=${network === "bulrush"}`);
  await expectRunning(cluster, { typha: release, agent: release, manager: release });
  await cluster.waitForDns();
  await deployWorkloads(cluster, release.images.typha);
}

/**
 * Runs `command`, which replaces release `from` with release `to`, and holds one component back until the mixed state
 * has been checked. Returns the number of connections tried.
 */
async function replace(
  cluster: Cluster,
  { from, to, held }: { readonly from: Release; readonly to: Release; readonly held: Component },
  command: () => Promise<unknown>,
): Promise<number> {
  const mixed = { typha: to, agent: to, manager: to, [held]: from };
  const checkMixedState = async (): Promise<void> => {
    await expectRunning(cluster, mixed);
    progress(`Checking Typha ${mixed.typha.version} with agents ${mixed.agent.version}`);
    await expectChangesToApply(cluster, mixed.typha.images.typha);
  };
  await setHeld(cluster, held, true);
  let finished: Promise<unknown> | undefined;
  const entering = await withoutDisruption(cluster, () => {
    finished = command();
    // Helm waits for held agents, but not for a paused Deployment. Only its failure ends this step early.
    const checked = checkMixedState();
    return Promise.race([checked, finished.then(() => checked)]);
  });
  const leaving = await withoutDisruption(cluster, async () => {
    await setHeld(cluster, held, false);
    await finished;
    await expectRunning(cluster, { typha: to, agent: to, manager: to });
    // `helm test` starts new pods and writes a policy, so it also shows that changes still take effect.
    await followGuide(cluster, "verify-upgrade");
  });
  return entering + leaving;
}

/**
 * Upgrades from `earlier`, which must be the first Helm revision, to `current`, and rolls back. Holding either component
 * gives both mixed states: with Typha held, agents start against the other version; with the agents held, they
 * reconnect to it. Returns the number of connections tried.
 */
export async function upgradeAndRollBack(
  cluster: Cluster,
  network: Network,
  earlier: Release,
  current: Release,
  held: Component,
): Promise<number> {
  const variables = { REGISTRY: RELEASE_REGISTRY, VERSION: current.version, REVISION: "1" };
  const history = await fillRecord(cluster, earlier.images.typha);
  await copyVolume(cluster, "back up");
  const upgrade = await replace(cluster, { from: earlier, to: current, held }, () =>
    followGuide(cluster, "upgrade", { variables, flags: `--plain-http ${HELM_TIMEOUT}` }),
  );
  await expectNodeGuards(cluster, network);
  await expectHistory(cluster, history);
  await expectTunedLimit(cluster);
  await followGuide(cluster, "history");
  const rollback = await replace(cluster, { from: current, to: earlier, held }, () =>
    followGuide(cluster, "roll-back", { variables, flags: HELM_TIMEOUT }),
  );
  await expectNodeGuards(cluster, network);
  // The earlier manager must read both the database that the current one has written and the backup.
  await expectHistory(cluster, history);
  await copyVolume(cluster, "restore");
  await expectHistory(cluster, history);
  await expectTunedLimit(cluster);
  return upgrade + rollback;
}
