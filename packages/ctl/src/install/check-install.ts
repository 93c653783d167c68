import { messageOf, printable } from "@bulrush/base";
import { KubeClient } from "@bulrush/kube/client";
import { AppsV1Api } from "@kubernetes/client-node";
import { INSTALLATION_OPTION } from "../cli/cluster-options.ts";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { inputError } from "../errors.ts";
import { readDaemonSetState } from "./daemon-set-state.ts";
import { request } from "../cluster/connection.ts";
import { findInstallation, type Installation } from "../cluster/installation.ts";
import { TOKEN_FILE_OPTION, typhasOf } from "../fleet/admin-client.ts";
import { readStatus } from "../fleet/status.ts";
import { type Progress, timeoutMsOf, waitFor } from "./kubernetes.ts";
import { probePolicy, readProbePods } from "./probe-policy.ts";

const DEFAULT_TIMEOUT_SECONDS = 120;
/** The probe pods start while the rollout is checked, and their image is the agent's, so they need no pull. */
const MAX_PROBE_MS = 60_000;
/** Problems of single objects. Any tenant can cause them, and they say nothing about the installation. */
const OBJECT_PROBLEMS: ReadonlySet<string> = new Set(["ObjectRejected", "PolicyFailedClosed", "BlockedPod"]);

export const checkInstall: Command = {
  usage: ["check-install [-n NAMESPACE] [--probe] [--timeout SECS]"],
  description: [
    "Wait until every selected node has an up-to-date, ready agent, and Typha reports that all of them are connected. Any error that `bulrushctl status` shows counts, except those of stored objects. On timeout, names the problems and exits with 1. `helm test` runs this command.",
  ],
  options: [
    INSTALLATION_OPTION,
    TOKEN_FILE_OPTION,
    {
      name: "probe",
      doc: `Then wait up to ${MAX_PROBE_MS / 1000} more seconds to see one connection allowed and one denied. Needs the pods and policies that helm test creates.`,
    },
    { name: "timeout", value: "SECS", doc: `Seconds to wait. Default: ${DEFAULT_TIMEOUT_SECONDS}.` },
  ],
  examples: [{ description: "Check once, without waiting", command: "bulrushctl check-install --timeout 0" }],
  run,
};

async function run(args: Arguments, io: CommandIo): Promise<number> {
  const timeoutMs = timeoutMsOf(args, DEFAULT_TIMEOUT_SECONDS);
  const installation = await findInstallation(args, io);
  let problems = await waitFor(io, timeoutMs, async () => {
    const rollout = await observeRollout(installation);
    if (rollout.pending.length > 0) return rollout;
    const fleet = await observeFleet(installation, args, io);
    return { summary: `${rollout.summary}. ${fleet.summary}`, pending: fleet.pending };
  });
  if (args.has("probe") && problems.length === 0)
    problems = await probePolicy(installation, io, Math.min(timeoutMs, MAX_PROBE_MS));
  else if (args.has("probe")) {
    // The CNI error of a probe pod can explain why an agent is not ready.
    const probes = await readProbePods(installation).catch((error: unknown) => ({ pending: [messageOf(error)] }));
    problems = [...problems, ...probes.pending];
  }
  if (problems.length > 0) throw inputError(["Bulrush is not ready:", ...problems.map(printable)].join("\n  "));
  await io.out.write("Bulrush is ready\n");
  return 0;
}

async function observeRollout({ transport, namespace }: Installation): Promise<Progress> {
  const kube = new KubeClient(transport);
  const typha = await request(
    `get Deployment ${namespace}/calico-typha`,
    kube.makeApiClient(AppsV1Api).readNamespacedDeployment({ namespace, name: "calico-typha" }),
  );
  const replicas = typha.status?.readyReplicas ?? 0;
  const agents = await readDaemonSetState(kube, namespace, "bulrush-agent");
  const pending = agents.unready.map(({ node, reason }) => `node ${node}: ${reason}`);
  if (replicas === 0) pending.push("Deployment calico-typha has no ready replica");
  if (!agents.rolledOut) pending.push("DaemonSet bulrush-agent has not finished its rollout");
  else if (agents.desired === 0) pending.push("DaemonSet bulrush-agent selects no node");
  const summary = `Ready: ${replicas} of ${typha.spec?.replicas ?? 1} Typha replicas, ${agents.ready} of ${agents.desired} agents`;
  return { summary, pending };
}

/** Asks Typha, because an agent that has synced once stays ready while it is disconnected. */
async function observeFleet(installation: Installation, args: Arguments, io: CommandIo): Promise<Progress> {
  const fleet = await readStatus(await typhasOf(installation, args, io), args, io);
  const pending = fleet.problems
    .filter(({ severity, kind }) => severity === "error" && !OBJECT_PROBLEMS.has(kind))
    .map(({ kind, message, remedy }) => `${kind}: ${message}. ${remedy}`);
  if (!("agents" in fleet)) return { summary: "Typha does not respond", pending };
  return { summary: `Typha reports ${fleet.agents.connected} connected`, pending };
}
