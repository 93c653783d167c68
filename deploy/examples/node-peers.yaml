# Denies connections from pods in the namespace lab to the kubelet on every node.
apiVersion: policy.networking.k8s.io/v1beta1
kind: ClusterNetworkPolicy
metadata: {name: protect-kubelet}
spec:
  tier: Admin
  priority: 10
  subject: {namespaces: {matchLabels: {kubernetes.io/metadata.name: lab}}}
  egress:
    - action: Deny
      to: [{nodes: {}}]
      protocols: [{tcp: {destinationPort: {number: 10250}}}]
