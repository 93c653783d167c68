/**
 * An API server ignores a webhook that it cannot call, and tells only its own log. So these checks submit an invalid
 * NetworkPolicy as a dry run, which the webhook must refuse.
 */
import { messageOf } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import { TypedKubeClient } from "@bulrush/kube/typed-client";
import type { FleetProblem } from "@bulrush/proto/admin";
import { NetworkingV1Api, type V1Pod } from "@kubernetes/client-node";
import type { CommandIo } from "../cli/io.ts";
import { request } from "../cluster/connection.ts";
import { type Installation, listPods, TYPHA_PODS } from "../cluster/installation.ts";
import { isReady } from "../cluster/pods.ts";
import { type Progress, waitFor } from "./kubernetes.ts";
import { PROBE } from "./probe-policy.ts";

/** The API server drops an unknown field before admission, but the webhook also reads this annotation. */
const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";
const MISSPELLED = JSON.stringify({ apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", spec: { ingres: [] } });
/** The manager's webhook skips a policy with this label. */
const LABEL = "bulrush.io/webhook";
/** Longer than the API server waits for the webhook. */
const TIMEOUT_MS = 15_000;
const UNREACHABLE =
  "The API server admitted an invalid policy, so it cannot reach Typha's webhook, does not trust its certificate or has the wrong token";

/**
 * The check of `helm test`, whose account may only patch its own policy. Returns the problems that remain at the timeout;
 * empty on success or if the chart has no webhook.
 */
export function probeWebhook(
  installation: Installation,
  io: Pick<CommandIo, "out">,
  timeoutMs: number,
): Promise<readonly string[]> {
  const { namespace, transport } = installation;
  const api = new TypedKubeClient(transport).makeApiClient(NetworkingV1Api);
  const body = [{ op: "add", path: `/metadata/annotations/${LAST_APPLIED.replace("/", "~1")}`, value: MISSPELLED }];
  return waitFor(io, timeoutMs, async (): Promise<Progress> => {
    const dryRun = api.patchNamespacedNetworkPolicy({ namespace, name: PROBE, dryRun: "All", body });
    const admitted = await request(
      `patch NetworkPolicy ${namespace}/${PROBE}`,
      dryRun.catch((error: unknown) => {
        if (!messageOf(error).includes('"validate.bulrush.io" denied')) throw error;
      }),
    );
    if (!admitted) return { summary: "The webhook refused an invalid policy", pending: [] };
    if (!admitted.metadata?.labels?.[LABEL]) return { summary: "The webhook is off", pending: [] };
    const port = webhookPort(await listPods(installation, TYPHA_PODS).catch(() => []));
    return {
      summary: "Waiting for the webhook to refuse an invalid policy",
      pending: [`${UNREACHABLE}. ${remedyFor(port)}`],
    };
  });
}

/**
 * The check of `status`. Reports nothing while no Typha pod that serves the webhook is ready, or if the dry run fails for
 * another reason, as it does for a user who may not create NetworkPolicies in the release's namespace.
 *
 * @problem WebhookUnreachable The API server does not call Typha's webhook. Cluster-scoped policies cannot be written,
 * other policies are not validated, and new Nodes get no startup taint. Remedy: Open the webhook's port, or turn the
 * webhook off. See docs/reference/admission.md#verify-the-webhook.
 */
export async function checkWebhook(
  { namespace, transport }: Installation,
  typhaPods: readonly V1Pod[],
): Promise<FleetProblem[]> {
  const port = webhookPort(typhaPods.filter(isReady));
  if (port === undefined) return [];
  const metadata = {
    generateName: `${PROBE}-`,
    labels: { [LABEL]: "expected" },
    annotations: { [LAST_APPLIED]: MISSPELLED },
  };
  const dryRun = transport.fetch({
    op: "Create a NetworkPolicy as a dry run",
    method: "POST",
    path: `/apis/networking.k8s.io/v1/namespaces/${namespace}/networkpolicies`,
    query: { dryRun: "All" },
    body: JSON.stringify({ metadata, spec: { podSelector: { matchLabels: { "k8s-app": PROBE } } } }),
    timeoutMs: TIMEOUT_MS,
  });
  const admitted = await dryRun.catch(() => undefined);
  if (admitted === undefined) return [];
  const effect =
    "Policies are not validated, new Nodes get no startup taint, and cluster-scoped policies are refused unless webhook.failClosed is false";
  const message = `${UNREACHABLE}. ${effect}`;
  return [{ severity: "warning", kind: "WebhookUnreachable", subject: "webhook", message, remedy: remedyFor(port) }];
}

function webhookPort(typhaPods: readonly V1Pod[]): number | undefined {
  const ports = typhaPods.flatMap(({ spec }) => spec?.containers ?? []).flatMap((container) => container.ports ?? []);
  return ports.find(({ name }) => name === "webhook")?.containerPort;
}

function remedyFor(port: number | undefined): string {
  const where = port === undefined ? "webhook.port (TCP 5475 by default)" : `TCP port ${port}`;
  return `Allow ${where} from the API servers to the nodes. To do without it, set the chart value webhook.failClosed=false or webhook.enabled=false. See ${docsLink("reference/admission.md#verify-the-webhook")}`;
}
