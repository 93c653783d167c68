import { NAMESPACE_LABEL } from "@bulrush/model";

/** The cluster DNS of kubeadm, k3s, EKS, GKE and AKS. It is assumed if the input has none. */
export const CLUSTER_DNS = {
  namespace: "kube-system",
  service: "kube-dns",
  label: ["k8s-app", "kube-dns"],
  ports: [
    { name: "dns", protocol: "udp", port: 53 },
    { name: "dns-tcp", protocol: "tcp", port: 53 },
  ],
} as const;

/** Returns whether the labels of a workload endpoint are those of a cluster DNS pod. */
export function isClusterDns(labels: ReadonlyMap<string, string>): boolean {
  const [name, value] = CLUSTER_DNS.label;
  return labels.get(NAMESPACE_LABEL) === CLUSTER_DNS.namespace && labels.get(name) === value;
}
