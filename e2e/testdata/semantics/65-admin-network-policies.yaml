# AdminNetworkPolicy shares priorities with ClusterNetworkPolicy, and BaselineAdminNetworkPolicy comes last
apiVersion: policy.networking.k8s.io/v1alpha1
kind: AdminNetworkPolicy
metadata: {name: guard}
spec:
  priority: 10
  subject: {namespaces: {matchLabels: {ns: x}}}
  ingress:
    - action: Allow
      from: [{pods: {namespaceSelector: {matchLabels: {ns: "y"}}, podSelector: {matchLabels: {pod: a}}}}]
      ports: [{portNumber: {port: 80}}]
    - action: Pass
      from: [{pods: {namespaceSelector: {matchLabels: {ns: "y"}}, podSelector: {matchLabels: {pod: b}}}}]
    - action: Deny
      from: [{namespaces: {matchLabels: {ns: "y"}}}]
  egress:
    - action: Deny
      to: [{namespaces: {matchLabels: {ns: z}}}]
      ports: [{namedPort: http}]
---
apiVersion: policy.networking.k8s.io/v1beta1
kind: ClusterNetworkPolicy
metadata: {name: guard}
spec:
  tier: Admin
  priority: 9
  subject: {namespaces: {matchLabels: {ns: x}}}
  ingress:
    - action: Accept
      from: [{pods: {namespaceSelector: {}, podSelector: {matchLabels: {pod: c}}}}]
      protocols: [{tcp: {destinationPort: {number: 81}}}]
---
apiVersion: policy.networking.k8s.io/v1beta1
kind: ClusterNetworkPolicy
metadata: {name: last}
spec:
  tier: Baseline
  priority: 1000
  subject: {namespaces: {matchLabels: {ns: z}}}
  ingress:
    - action: Accept
      from: [{namespaces: {matchLabels: {ns: "y"}}}]
---
apiVersion: policy.networking.k8s.io/v1alpha1
kind: BaselineAdminNetworkPolicy
metadata: {name: default}
spec:
  subject: {namespaces: {}}
  ingress:
    - action: Deny
      from: [{namespaces: {}}]
      ports: [{portRange: {protocol: UDP, start: 81, end: 90}}]
