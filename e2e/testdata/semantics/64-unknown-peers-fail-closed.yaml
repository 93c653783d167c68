# An unknown ClusterNetworkPolicy peer type fails closed: Accept is dropped, and Deny and Pass deny for all peers
apiVersion: policy.networking.k8s.io/v1alpha2
kind: ClusterNetworkPolicy
metadata: {name: unknown-peers}
spec:
  tier: Admin
  priority: 1
  subject: {namespaces: {matchLabels: {ns: x}}}
  egress:
    - name: accepted
      action: Accept
      to: [{futurePeer: [example.org]}]
    - name: denied
      action: Deny
      to: [{services: {matchLabels: {kubernetes.io/os: linux}}}]
      protocols: [{tcp: {destinationPort: {number: 81}}}]
    - name: passed
      action: Pass
      to: [{services: {matchLabels: {kubernetes.io/os: linux}}}]
      protocols: [{udp: {destinationPort: {number: 81}}}]
    - name: known
      action: Deny
      to: [{networks: [10.65.3.0/24]}]
