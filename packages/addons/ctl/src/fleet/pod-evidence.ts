/** A pod that cannot start or connect cannot report why through Typha. Its log or its Events can. */
import { text } from "node:stream/consumers";
import { truncate } from "@bulrush/base";
import type { FleetProblem } from "@bulrush/proto/admin";
import type { CoreV1Event, V1Pod } from "@kubernetes/client-node";
import { AGENT_PODS, type Installation, listPods, MANAGER_PODS, TYPHA_PODS } from "../cluster/installation.ts";
import { lastLogMessage } from "../cluster/log-message.ts";
import { isCreating, isReady, isRunning, podName } from "../cluster/pods.ts";

/** The end of a log that is searched. */
const LOG_LIMITS = { tailLines: "100", limitBytes: "262144" };
/** An older warning of a pod that is ready probably has another cause. */
const RECENT_SECONDS = "120";
/** Characters of an Event that are quoted. */
const MAX_EVENT_LENGTH = 250;
/** Nothing is quoted if the API server is silent for this long. */
const TIMEOUT_MS = 3000;

type Subject = Pick<FleetProblem, "kind" | "subject">;

/**
 * Returns one line about the pod that a problem concerns: its last warning if it runs, or its last warning Event if it is
 * still being created. Returns undefined if there is none, or if the user may not read it.
 */
export async function readEvidence(installation: Installation, problem: Subject): Promise<string | undefined> {
  try {
    const pod = await findPod(installation, problem);
    if (pod === undefined) return undefined;
    if (isRunning(pod)) return await readLastWarning(installation, pod);
    return isCreating(pod) ? await readLastEvent(installation, pod) : undefined;
  } catch {
    return undefined;
  }
}

async function findPod(installation: Installation, { kind, subject }: Subject): Promise<V1Pod | undefined> {
  switch (kind) {
    case "AgentMissing":
    case "AgentPodNotReady":
      return (await listPods(installation, AGENT_PODS, subject))[0];
    case "TyphaPodNotReady":
      return (await listPods(installation, TYPHA_PODS)).find((pod) => podName(pod) === subject);
    case "ManagerNotReady":
      return (await listPods(installation, MANAGER_PODS)).find((pod) => !isReady(pod));
    default:
      return undefined;
  }
}

async function readLastWarning({ transport, namespace }: Installation, pod: V1Pod): Promise<string | undefined> {
  const { body } = await transport.open({
    op: "Read log",
    path: `/api/v1/namespaces/${namespace}/pods/${podName(pod)}/log`,
    query: {
      container: pod.spec?.containers[0]?.name,
      sinceSeconds: isReady(pod) ? RECENT_SECONDS : undefined,
      ...LOG_LIMITS,
    },
    timeoutMs: TIMEOUT_MS,
  });
  const message = lastLogMessage(await text(body));
  return message && `Log: ${message}`;
}

async function readLastEvent({ transport, namespace }: Installation, pod: V1Pod): Promise<string | undefined> {
  const { items } = (await transport.fetch({
    op: "List events",
    path: `/api/v1/namespaces/${namespace}/events`,
    query: { fieldSelector: `involvedObject.uid=${pod.metadata?.uid},type=Warning` },
    timeoutMs: TIMEOUT_MS,
  })) as { items: CoreV1Event[] };
  const timeMs = ({ lastTimestamp }: CoreV1Event): number => new Date(lastTimestamp ?? 0).getTime();
  const last = items.toSorted((a, b) => timeMs(a) - timeMs(b)).at(-1);
  return last && `Event: ${last.reason}: ${truncate(last.message ?? "", MAX_EVENT_LENGTH)}`;
}
