/** The pods, names and policies that the guides use as examples. */
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { pod } from "../../harness/real-cluster/workloads.ts";

/** The address of `api.example.com` in the cluster's DNS. */
export const API_ADDRESS = "203.0.113.7";

/** The NetworkPolicy `shop/web`, which denies all ingress to its pod. */
export const ISOLATE_WEB: object = {
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name: "web", namespace: "shop" },
  spec: { podSelector: { matchLabels: { app: "web" } }, policyTypes: ["Ingress"] },
};

/** Returns the GlobalNetworkPolicy `web`, which applies `action` to all ingress of `shop/web`. */
export function webPolicy(action: "Allow" | "Deny"): object {
  return {
    apiVersion: "projectcalico.org/v3",
    kind: "GlobalNetworkPolicy",
    metadata: { name: "web" },
    spec: { selector: "app == 'web'", ingress: [{ action }] },
  };
}

/** Adds `api.example.com` to the cluster's DNS. Must run before CoreDNS starts. */
export async function addExampleZone(cluster: Cluster): Promise<void> {
  const configMap = ["--namespace=kube-system", "configmap/coredns"];
  const { data } = await cluster.get<{ data: { Corefile: string } }>(...configMap);
  const Corefile = `${data.Corefile}example.com:53 {\n  hosts {\n    ${API_ADDRESS} api.example.com\n  }\n}\n`;
  await cluster.kubectl("patch", ...configMap, "--patch", JSON.stringify({ data: { Corefile } }));
}

/** Starts `shop/web` on node-1, which echoes on port 80, and `lab/intern` on node-2. */
export async function createExamplePods(cluster: Cluster): Promise<void> {
  const pods = {
    shop: pod("web", "node-1", { command: ["nc", "-ll", "-p", "80", "-e", "cat"] }),
    lab: pod("intern", "node-2"),
  };
  for (const [namespace, manifest] of Object.entries(pods)) {
    await cluster.kubectl("create", "namespace", namespace);
    await cluster.wait("create", `--namespace=${namespace}`, "serviceaccount/default");
    await cluster.controlPlane.run(["kubectl", "create", "-n", namespace, "-f", "-"], JSON.stringify(manifest));
  }
  for (const namespace of Object.keys(pods))
    await cluster.wait("condition=Ready", `--namespace=${namespace}`, "pods", "--all");
}

/** Opens a connection from `lab/intern` to `address`, port 80, and sends on it every second. Returns once data has come back. */
export async function holdConnection(cluster: Cluster, address: string): Promise<void> {
  const script = `rm -f /tmp/echo; ((for i in $(seq 3600); do echo hello; sleep 1; done) | nc ${address} 80 >/tmp/echo) >/dev/null 2>&1 &
    until grep -qs hello /tmp/echo; do sleep 0.1; done`;
  await cluster.kubectl("exec", "--namespace=lab", "intern", "--", "timeout", "60", "sh", "-c", script);
}
