/**
 * Observes enforcement between the two probe pods that the chart's test hook creates.
 *
 *     NetworkPolicies                          allowed port   denied port
 *     bulrush-probe, bulrush-probe-control     connects       connects
 *     bulrush-probe                            connects       fails
 *
 * The first row shows that nothing but policy blocks the denied port. The control policy grants access, instead of
 * there being no policy at first, so that the test also works in a namespace that denies traffic by default.
 */
import { messageOf } from "@bulrush/base";
import { TypedKubeClient } from "@bulrush/kube/typed-client";
import { AppsV1Api, CoreV1Api, NetworkingV1Api, type V1Pod } from "@kubernetes/client-node";
import type { CommandIo } from "../cli/io.ts";
import { request } from "../cluster/connection.ts";
import { type Installation, listPods } from "../cluster/installation.ts";
import { isRunning, nodeOf, podName, unreadyReason } from "../cluster/pods.ts";
import { inputError } from "../errors.ts";
import { adminClient } from "../fleet/admin-http.ts";
import { ForwardingAgent } from "../fleet/forwarding-agent.ts";
import { type Progress, requestIfFound, waitFor } from "./kubernetes.ts";
import { PROBE_PORTS, type ProbeResult } from "./serve-probe.ts";

/** Name of the probe pods' ReplicaSet, and of the NetworkPolicy that isolates them. */
export const PROBE = "bulrush-probe";
/** Name of the NetworkPolicy that opens the denied port. */
export const CONTROL_POLICY = "bulrush-probe-control";

/** Runs the probe and deletes the control policy. Returns the problems that remain at the timeout; empty on success. */
export async function probePolicy(
  installation: Installation,
  io: CommandIo,
  timeoutMs: number,
): Promise<readonly string[]> {
  const { namespace, transport } = installation;
  const kube = new TypedKubeClient(transport);
  let dial: (() => Promise<ProbeResult>) | undefined;
  let path = "";
  let hasControl = false;
  return waitFor(io, timeoutMs, async (): Promise<Progress> => {
    if (dial === undefined) {
      const { running, pending } = await readProbePods(installation);
      const [client, server] = running;
      if (client === undefined || server === undefined) return { summary: "Waiting for the probe pods", pending };
      path = `from a pod on ${nodeOf(client)} to a pod on ${nodeOf(server)}`;
      dial = dialer(installation, client, server);
    }
    if (!hasControl) {
      const failure = Object.values(await dial()).find((outcome) => outcome !== "connected");
      if (failure !== undefined) return allowedFailed(path, failure);
      const policy = { namespace, name: CONTROL_POLICY };
      const deletion = kube.makeApiClient(NetworkingV1Api).deleteNamespacedNetworkPolicy(policy);
      await requestIfFound(`delete NetworkPolicy ${namespace}/${CONTROL_POLICY}`, deletion);
      hasControl = true;
    }
    const { allowed, denied } = await dial();
    if (allowed !== "connected") return allowedFailed(path, allowed);
    if (denied !== "connected") return { summary: `One connection was allowed and one denied ${path}`, pending: [] };
    return {
      summary: "Waiting for the probe's policy to deny a connection",
      pending: [
        `A connection ${path} succeeded, although NetworkPolicy ${PROBE} does not allow it. Either policy is not enforced, or another policy allows all traffic in namespace ${namespace}`,
      ],
    };
  });
}

function allowedFailed(path: string, reason: string): Progress {
  return {
    summary: "Waiting for the probe pods to connect",
    pending: [
      `A connection that NetworkPolicy allows failed ${path}: ${reason}. Check that the agents of these nodes reach Typha, that the pod network works, and that no other policy denies the connection`,
    ],
  };
}

function dialer(installation: Installation, client: V1Pod, server: V1Pod): () => Promise<ProbeResult> {
  const api = adminClient({
    url: `pod/${podName(client)}`,
    baseUrl: "http://localhost",
    options: { agent: new ForwardingAgent(installation, podName(client), PROBE_PORTS.api) },
    getToken: () => Promise.reject(new Error("the probe takes no token")),
  });
  return () =>
    api.get<ProbeResult>(`/${server.status?.podIP}`).catch((error: Error) => {
      throw inputError(`Cannot reach probe pod ${podName(client)}: ${messageOf(error.cause)}`, error);
    });
}

/** Returns the probe pods that are running, and the reasons why the others are not. @throws CtlError CTL_INPUT. */
export async function readProbePods(
  installation: Installation,
): Promise<{ readonly running: readonly V1Pod[]; readonly pending: readonly string[] }> {
  const { namespace, transport } = installation;
  const kube = new TypedKubeClient(transport);
  const { metadata, status } = await request(
    `get ReplicaSet ${namespace}/${PROBE}`,
    kube.makeApiClient(AppsV1Api).readNamespacedReplicaSet({ namespace, name: PROBE }),
  );
  // The pods of an earlier test may still be terminating.
  const pods = (await listPods(installation, `k8s-app=${PROBE}`)).filter((pod) =>
    pod.metadata?.ownerReferences?.some(({ uid }) => uid === metadata?.uid),
  );
  const running = pods.filter((pod) => isRunning(pod) && pod.status?.podIP !== undefined);
  const pending = await Promise.all(
    pods.filter((pod) => !running.includes(pod)).map((pod) => startFailure(kube, namespace, pod)),
  );
  const refusal = status?.conditions?.find(({ type }) => type === "ReplicaFailure")?.message;
  if (pods.length < 2) pending.push(`ReplicaSet ${PROBE} has not created its pods${refusal ? `: ${refusal}` : ""}`);
  return { running, pending };
}

/** Describes a pod that has not started. The kubelet reports a CNI error only in an event. */
async function startFailure(kube: TypedKubeClient, namespace: string, pod: V1Pod): Promise<string> {
  const fieldSelector = `involvedObject.uid=${pod.metadata?.uid},type=Warning`;
  const { items } = await request(
    `list the events of pod ${podName(pod)}`,
    kube.makeApiClient(CoreV1Api).listNamespacedEvent({ namespace, fieldSelector }),
  );
  const event = items.toSorted((a, b) => Number(a.lastTimestamp ?? 0) - Number(b.lastTimestamp ?? 0)).at(-1);
  const node = pod.spec?.nodeName === undefined ? "" : `node ${pod.spec.nodeName}: `;
  return `${node}${unreadyReason(pod)}${event === undefined ? "" : `; ${event.reason}: ${event.message}`}`;
}
