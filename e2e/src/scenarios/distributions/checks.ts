/** Checks of an installation on a cluster with one node. */
import assert from "node:assert/strict";
import { waitFor } from "@bulrush/testkit";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import type { ClusterNode } from "../../harness/real-cluster/node.ts";
import { pod, SERVER_PORT } from "../../harness/real-cluster/workloads.ts";

export const NAMESPACE = "--namespace=kube-system";

const POLICY = {
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name: "server" },
  spec: {
    podSelector: { matchLabels: { app: "server" } },
    ingress: [{ from: [{ podSelector: { matchLabels: { app: "friend" } } }] }],
  },
};

/**
 * Starts three pods, and checks that a policy cuts off one of two clients in both IP families. Deletes them again, after
 * `whileEnforced`.
 */
export async function expectEnforcement(
  cluster: Cluster,
  { name }: ClusterNode,
  whileEnforced?: () => Promise<void>,
): Promise<void> {
  const server = pod("server", name, { command: ["httpd", "-f", "-p", String(SERVER_PORT)] });
  await cluster.apply(server, pod("friend", name), pod("stranger", name));
  await cluster.wait("condition=Ready", "pods", "--all");
  const addresses = await cluster.kubectl("get", "pod/server", "--output=jsonpath={.status.podIPs[*].ip}");
  const script = `for ip in ${addresses}; do nc -w 2 $ip ${SERVER_PORT} </dev/null >/dev/null 2>&1 && echo open || echo closed; done`;
  const expectOutcome = (client: string, outcome: string): Promise<unknown> =>
    waitFor(
      `the connections of ${client} to be ${outcome}`,
      async () =>
        assert.equal(await cluster.kubectl("exec", client, "--", "sh", "-c", script), `${outcome}\n${outcome}`),
      CLUSTER_WAIT,
    );
  await expectOutcome("stranger", "open");
  await cluster.apply(POLICY);
  await expectOutcome("stranger", "closed");
  await expectOutcome("friend", "open");
  await whileEnforced?.();
  await cluster.kubectl("delete", "pods,networkpolicies", "--all");
}

/** Waits until the API server calls the webhook with a certificate and a token that work. */
export async function expectWebhook(cluster: Cluster): Promise<void> {
  const misspelled = JSON.stringify({ ...POLICY, spec: { ingres: [] } });
  const apply = ["kubectl", "apply", "--dry-run=server", "--validate=false", "-f", "-"];
  await waitFor(
    "the webhook to refuse a policy",
    () => assert.rejects(cluster.controlPlane.run(apply, misspelled), /"validate.bulrush.io" denied the request/),
    CLUSTER_WAIT,
  );
}

/** Waits until no file of Bulrush but the gate's executable is in the node's directories, and no generated Secret in the cluster. */
export async function expectNoLeftovers(cluster: Cluster, { sandbox, layout }: ClusterNode): Promise<void> {
  const files = await sandbox.shell(
    `nft list tables; find ${layout.confDir} ${layout.binDir} /var/lib/bulrush ! -type d ! -path ${layout.binDir}/bulrush-gate`,
  );
  assert.doesNotMatch(files, /calico|bulrush/);
  await waitFor(
    "the certificates to be deleted",
    async () =>
      assert.doesNotMatch(
        await cluster.kubectl("get", NAMESPACE, "secrets,configmaps"),
        /typha|node-certs|bulrush-manager/,
      ),
    CLUSTER_WAIT,
  );
}
