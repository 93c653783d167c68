/** Returns whether a policy ID is that of a NetworkPolicy, ClusterNetworkPolicy or other kind with Kubernetes rules. */
export function isKubernetesPolicy(id: string): boolean {
  return /^(?:Staged)?Kubernetes/.test(id);
}

/** Names a Kubernetes policy by the kind in its manifest: "NetworkPolicy shop/db". Returns other IDs unchanged. */
export function policyName(id: string): string {
  return isKubernetesPolicy(id) ? id.replace(/^Kubernetes/, "").replace("/", " ") : id;
}
