import { readFile } from "node:fs/promises";
import { formatList, messageOf, printable } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import type { TypedKubeClient } from "@bulrush/kube/typed-client";
import {
  AppsV1Api,
  BatchV1Api,
  CoreV1Api,
  loadYaml,
  NetworkingV1Api,
  PatchStrategy,
  RbacAuthorizationV1Api,
  setHeaderOptions,
  type V1DaemonSet,
  type V1OwnerReference,
} from "@kubernetes/client-node";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { timeoutMsOf, timeoutOption } from "../cli/option-values.ts";
import { reportWarnings } from "../cli/report.ts";
import { inputError } from "../errors.ts";
import { readDaemonSetState } from "./daemon-set-state.ts";
import { kubernetesSettings, request } from "../cluster/connection.ts";
import { podName } from "../cluster/pods.ts";
import { freeNodes } from "./free-nodes.ts";
import { connect, HOOK_FIELD_MANAGER, type Progress, requestIfFound, waitFor } from "./kubernetes.ts";
import { CONTROL_POLICY, PROBE } from "./probe-policy.ts";
import { removePolicyStatus } from "./remove-status.ts";
import { findAgents, restrictToUncoveredNodes } from "./uncovered-nodes.ts";

/** How long the command waits for the nodes to be cleaned, unless `--timeout` is set. */
const DEFAULT_TIMEOUT_SECONDS = 180;
/** Time to wait for the probe pods to be deleted, after which cleanup proceeds anyway. */
const MAX_PROBE_EXIT_MS = 20_000;

export const cleanupNodes: Command = {
  usage: ["cleanup-nodes -f FILE [--owner-job NAME] [--free-nodes] [--timeout DURATION]"],
  description: [
    "Creates the DaemonSet in FILE, whose pods become ready when their node is clean, waits for them, and deletes it. Does not wait for unreachable nodes. Names the nodes that were not cleaned and exits with 1 if there are any. Also removes the status from Kubernetes policies. `helm uninstall` runs this command.",
    "While the DaemonSet bulrush-agent exists, the command skips the nodes that it covers, and changes nothing else.",
  ],
  options: [
    { name: "file", short: "f", value: "FILE", doc: "Manifest of the cleanup DaemonSet." },
    {
      name: "owner-job",
      value: "NAME",
      doc: "Job that owns the DaemonSet, so that it is garbage collected if this command is killed.",
    },
    { name: "free-nodes", doc: "First remove the startup taints that Typha added, as `initialize --free-nodes` does." },
    timeoutOption("Time to wait", DEFAULT_TIMEOUT_SECONDS),
  ],
  examples: [
    { description: "Wait up to ten minutes", command: "bulrushctl cleanup-nodes -f daemonset.yaml --timeout 10m" },
  ],
  run,
};

async function run(args: Arguments, io: CommandIo): Promise<number> {
  const timeoutMs = timeoutMsOf(args, DEFAULT_TIMEOUT_SECONDS);
  const body = await readManifest(args.required("file"));
  const { metadata = {} } = body;
  const { name = "", namespace = "default" } = metadata;
  const kube = await connect(kubernetesSettings(io));
  const apps = kube.makeApiClient(AppsV1Api);
  const deleteDaemonSet = (): Promise<unknown> =>
    requestIfFound(`delete DaemonSet ${namespace}/${name}`, apps.deleteNamespacedDaemonSet({ namespace, name }));

  // A tool that applies the rendered chart runs this hook together with the install.
  const agents = await findAgents(kube, namespace);
  if (agents === undefined) await finishUninstall(kube, namespace, timeoutMs, args, io);
  else if ((await restrictToUncoveredNodes(kube, body, agents)) === 0) {
    await io.out.write("Bulrush is installed, and its agents cover every selected node. Nothing was cleaned\n");
    return 0;
  }
  const job = args.get("owner-job");
  if (job !== undefined) metadata.ownerReferences = [await referenceToJob(kube, namespace, job)];
  // Delete any cleanup DaemonSet left by an interrupted run, because its ready pods do not prove that the nodes are
  // still clean.
  await deleteDaemonSet();
  // RBAC can restrict a creation by name only if it uses server-side apply.
  const apply = setHeaderOptions("Content-Type", PatchStrategy.ServerSideApply);
  const creation = apps.patchNamespacedDaemonSet({ namespace, name, body, fieldManager: HOOK_FIELD_MANAGER }, apply);
  await request(`create DaemonSet ${namespace}/${name}`, creation);
  try {
    const [uncleaned, statusFailures] = await Promise.all([
      waitFor(io, timeoutMs, () => observeCleanup(kube, namespace, name)),
      agents === undefined ? removePolicyStatus(io) : [],
    ]);
    if (statusFailures.length > 0)
      await io.err.write(
        `error: Some policies still have a status: ${formatList(statusFailures, 3)}\n` +
          `See ${docsLink("how-to/change-policy.md#turn-off-the-status")}\n`,
      );
    if (uncleaned.length === 0) return statusFailures.length === 0 ? 0 : 1;
    await io.err.write(
      `error: Some nodes were not cleaned:\n  ${uncleaned.map(printable).join("\n  ")}\n` +
        `They keep the last policy and drop the traffic of new pods. See ${docsLink("how-to/upgrade.md#clean-up-nodes-later")}\n`,
    );
    return 1;
  } finally {
    await deleteDaemonSet();
  }
}

/** Removes the objects of the release that Helm does not. Cleaning the nodes matters more, so a failure only warns. */
async function finishUninstall(
  kube: TypedKubeClient,
  namespace: string,
  timeoutMs: number,
  args: Arguments,
  io: CommandIo,
): Promise<void> {
  const warn = (error: unknown): Promise<void> => reportWarnings([messageOf(error)], io);
  if (args.has("free-nodes")) await freeNodes(io).catch(warn);
  await deleteOtherHooks(kube, namespace).catch(warn);
  // The runtime cannot delete a probe pod once cleanup has removed the CNI plugins.
  await waitFor(io, Math.min(timeoutMs, MAX_PROBE_EXIT_MS), async () => {
    const listing = kube.makeApiClient(CoreV1Api).listNamespacedPod({ namespace, labelSelector: `k8s-app=${PROBE}` });
    const pending = (await request("list the probe pods", listing)).items.map(podName);
    return { summary: `${pending.length} probe pods of helm test remain`, pending };
  });
}

async function readManifest(file: string): Promise<V1DaemonSet> {
  try {
    const manifest = loadYaml<V1DaemonSet>(await readFile(file, "utf8"));
    if (manifest.kind !== "DaemonSet" || !manifest.metadata?.name) throw new Error("expected a DaemonSet with a name");
    return manifest;
  } catch (error) {
    throw inputError(`Cannot read ${file}: ${messageOf(error)}`, error);
  }
}

async function referenceToJob(kube: TypedKubeClient, namespace: string, name: string): Promise<V1OwnerReference> {
  const batch = kube.makeApiClient(BatchV1Api);
  const job = await request(`get Job ${namespace}/${name}`, batch.readNamespacedJob({ namespace, name }));
  return { apiVersion: "batch/v1", kind: "Job", name, uid: job.metadata?.uid ?? "" };
}

async function observeCleanup(kube: TypedKubeClient, namespace: string, name: string): Promise<Progress> {
  const { desired, ready, unready, rolledOut } = await readDaemonSetState(kube, namespace, name);
  const summary = `Cleaned ${ready} of ${desired} nodes`;
  const pending = unready.map(({ node, reason }) => `node ${node}: ${reason}`);
  if (!rolledOut) {
    const waiting = `Waiting for DaemonSet ${name} to create its pods`;
    return { summary: waiting, pending: [...pending, waiting] };
  }
  for (const { node } of unready) if (await isReachable(kube, node)) return { summary, pending };
  return { summary, pending: unready.map(({ node }) => `node ${node}: unreachable`), final: true };
}

/** Returns whether a node's kubelet reports status. A NotReady node without CNI can still run host-network pods. */
async function isReachable(kube: TypedKubeClient, name: string): Promise<boolean> {
  const node = await request(`get Node ${name}`, kube.makeApiClient(CoreV1Api).readNode({ name }));
  return node.status?.conditions?.find(({ type }) => type === "Ready")?.status !== "Unknown";
}

/** Deletes what Helm leaves behind: the test pod, the objects of an interrupted test, and the Job of a failed install. */
async function deleteOtherHooks(kube: TypedKubeClient, namespace: string): Promise<void> {
  const core = kube.makeApiClient(CoreV1Api);
  const rbac = kube.makeApiClient(RbacAuthorizationV1Api);
  const networking = kube.makeApiClient(NetworkingV1Api);
  const named = (name: string) => ({ namespace, name, propagationPolicy: "Background" });
  const test = named("bulrush-test");
  const deletions = {
    "Pod bulrush-test": core.deleteNamespacedPod(test),
    "ServiceAccount bulrush-test": core.deleteNamespacedServiceAccount(test),
    "Role bulrush-test": rbac.deleteNamespacedRole(test),
    "RoleBinding bulrush-test": rbac.deleteNamespacedRoleBinding(test),
    [`ReplicaSet ${PROBE}`]: kube.makeApiClient(AppsV1Api).deleteNamespacedReplicaSet(named(PROBE)),
    [`NetworkPolicy ${PROBE}`]: networking.deleteNamespacedNetworkPolicy(named(PROBE)),
    [`NetworkPolicy ${CONTROL_POLICY}`]: networking.deleteNamespacedNetworkPolicy(named(CONTROL_POLICY)),
    "Job bulrush-initialize": kube.makeApiClient(BatchV1Api).deleteNamespacedJob(named("bulrush-initialize")),
    "Job bulrush-register": kube.makeApiClient(BatchV1Api).deleteNamespacedJob(named("bulrush-register")),
    "Job bulrush-rollback": kube.makeApiClient(BatchV1Api).deleteNamespacedJob(named("bulrush-rollback")),
  };
  await Promise.all(
    Object.entries(deletions).map(([object, deletion]) => requestIfFound<unknown>(`delete ${object}`, deletion)),
  );
}
