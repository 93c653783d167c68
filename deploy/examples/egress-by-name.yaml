# Limits the egress of the namespace shop to DNS and to HTTPS by name. See docs/how-to/domain-names.md.
apiVersion: policy.networking.k8s.io/v1alpha2
kind: ClusterNetworkPolicy
metadata: {name: egress-by-name}
spec:
  tier: Admin
  priority: 10
  subject: {namespaces: {matchLabels: {kubernetes.io/metadata.name: shop}}}
  egress:
    - action: Accept
      to:
        - pods:
            namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}
            podSelector: {matchLabels: {k8s-app: kube-dns}}
      protocols: [{udp: {destinationPort: {number: 53}}}, {tcp: {destinationPort: {number: 53}}}]
    - action: Accept
      to: [{domainNames: [api.example.com, "*.example.org"]}]
      protocols: [{tcp: {destinationPort: {number: 443}}}]
    - action: Deny
      to: [{networks: [0.0.0.0/0, "::/0"]}]
