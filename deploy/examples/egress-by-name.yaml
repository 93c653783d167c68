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
        # NodeLocal DNSCache answers on the node, at its own address and at the cluster IP of the Service kube-dns.
        # If you run it, put your cluster's addresses here. `bulrushctl preflight` names the one that is missing.
        - networks: [169.254.20.10/32, 10.96.0.10/32]
      protocols: [{udp: {destinationPort: {number: 53}}}, {tcp: {destinationPort: {number: 53}}}]
    - action: Accept
      to: [{domainNames: [api.example.com, "*.example.org"]}]
      protocols: [{tcp: {destinationPort: {number: 443}}}]
    - action: Deny
      to: [{networks: [0.0.0.0/0, "::/0"]}]
