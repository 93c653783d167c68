# ClusterNetworkPolicy: Admin precedes and Baseline follows the default tier, ties sort by name, peers match only pods, and named ports match any protocol
apiVersion: policy.networking.k8s.io/v1alpha2
kind: ClusterNetworkPolicy
metadata: {name: b-nothing-from-blue}
spec:
  tier: Admin
  priority: 10
  subject: {namespaces: {matchLabels: {ns: x}}}
  ingress:
    - name: no-blue
      action: Deny
      from: [{namespaces: {matchLabels: {team: blue}}}]
---
apiVersion: policy.networking.k8s.io/v1alpha2
kind: ClusterNetworkPolicy
metadata: {name: a-two-exceptions}
spec:
  tier: Admin
  priority: 10
  subject: {namespaces: {matchLabels: {ns: x}}}
  ingress:
    - name: one-port-of-a
      action: Accept
      from:
        - pods:
            namespaceSelector: {matchLabels: {ns: "y"}}
            podSelector: {matchLabels: {pod: a}}
      protocols: [{tcp: {destinationPort: {number: 80}}}]
    - name: others-decide-on-b
      action: Pass
      from:
        - pods:
            namespaceSelector: {matchLabels: {ns: "y"}}
            podSelector: {matchLabels: {pod: b}}
---
apiVersion: policy.networking.k8s.io/v1alpha2
kind: ClusterNetworkPolicy
metadata: {name: no-http}
spec:
  tier: Admin
  priority: 20
  subject:
    pods:
      namespaceSelector: {matchLabels: {ns: z}}
      podSelector: {}
  ingress:
    - name: by-name
      action: Deny
      from: [{namespaces: {}}]
      protocols: [{destinationNamedPort: http}]
---
apiVersion: policy.networking.k8s.io/v1alpha2
kind: ClusterNetworkPolicy
metadata: {name: no-metrics}
spec:
  tier: Baseline
  priority: 0
  subject: {namespaces: {}}
  ingress:
    - name: range
      action: Deny
      from: [{namespaces: {}}]
      protocols: [{udp: {destinationPort: {range: {start: 81, end: 90}}}}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: udp-from-z, namespace: x}
spec:
  podSelector: {matchLabels: {pod: b}}
  policyTypes: [Ingress]
  ingress:
    - from: [{namespaceSelector: {matchLabels: {ns: z}}}]
      ports: [{port: 81, protocol: UDP}]
---
apiVersion: projectcalico.org/v3
kind: NetworkSet
metadata: {name: disguise, namespace: "y"}
spec:
  nets: [10.65.3.0/24]
