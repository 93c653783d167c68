/** An admission webhook in the pod network. It fails closed, so a guarded write succeeds only if the API server reaches it. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { kubectl } from "../mistakes/clients.ts";
import { IMAGE } from "./manifests.ts";

export const WEBHOOK_NAMESPACE = "guard";
const PORT = 9443;
const metadata = { name: "guard", namespace: WEBHOOK_NAMESPACE };
const labels = { app: "guard" };

interface EndpointSlice {
  readonly endpoints: readonly { addresses: string[]; nodeName: string; conditions: { ready: boolean } }[] | null;
}

export async function installWebhook(cluster: Cluster): Promise<void> {
  const { controlPlane } = cluster;
  await controlPlane.shell(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=guard \\
    -addext subjectAltName=DNS:guard.${WEBHOOK_NAMESPACE}.svc -keyout guard.key -out guard.crt`);
  const certificate = readFileSync(join(controlPlane.directory, "guard.crt"), "utf8");
  const key = readFileSync(join(controlPlane.directory, "guard.key"), "utf8");
  const container = {
    name: "main",
    image: IMAGE,
    args: ["admit", `${PORT}`, certificate, key],
    ports: [{ name: "https", containerPort: PORT }],
    readinessProbe: { tcpSocket: { port: "https" }, periodSeconds: 2, timeoutSeconds: 5 },
  };
  const template = { metadata: { labels }, spec: { terminationGracePeriodSeconds: 1, containers: [container] } };
  const webhook = {
    name: "guard.example.com",
    sideEffects: "None",
    admissionReviewVersions: ["v1"],
    timeoutSeconds: 30,
    objectSelector: { matchLabels: labels },
    rules: [{ apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["configmaps"] }],
    clientConfig: { service: metadata, caBundle: btoa(certificate) },
  };
  await cluster.apply(
    { apiVersion: "v1", kind: "Namespace", metadata: { name: WEBHOOK_NAMESPACE } },
    { apiVersion: "apps/v1", kind: "Deployment", metadata, spec: { selector: { matchLabels: labels }, template } },
    {
      apiVersion: "v1",
      kind: "Service",
      metadata,
      spec: { selector: labels, ports: [{ port: 443, targetPort: "https" }] },
    },
    {
      apiVersion: "admissionregistration.k8s.io/v1",
      kind: "ValidatingWebhookConfiguration",
      metadata: { name: metadata.name },
      webhooks: [webhook],
    },
  );
}

/**
 * Asserts that the webhook admits a guarded write at the first attempt.
 *
 * @param source The control plane's address from which the API server opens a new connection.
 */
export async function expectGuardedWrite(cluster: Cluster, source: string): Promise<void> {
  const readRoute = async (): Promise<string> => {
    const { items } = await cluster.get<{ items: EndpointSlice[] }>("endpointslices", "-n", WEBHOOK_NAMESPACE);
    const [endpoint, another] = items.flatMap(({ endpoints }) => endpoints ?? []);
    assert.ok(endpoint?.conditions.ready && another === undefined);
    return `${endpoint.addresses[0]} via ${cluster.node(endpoint.nodeName).addresses[0]} src ${source}`;
  };
  // The control plane is no node, so it has no tunnel to the pods.
  const route = await waitFor("the webhook's pod", readRoute, CLUSTER_WAIT);
  await cluster.controlPlane.shell(`ip route replace ${route}`);
  const guarded = { apiVersion: "v1", kind: "ConfigMap", metadata: { ...metadata, labels } };
  const { stderr } = await kubectl(cluster, "create --dry-run=server -f -", guarded);
  assert.match(stderr, /admitted by echo/);
}
