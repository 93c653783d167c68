# A Kubernetes policy has order 1000 in the default tier, between Calico policies of order 999 and 1001
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: late}
spec:
  order: 1001
  namespaceSelector: ns == 'x'
  types: [Ingress]
  ingress:
    - action: Deny
      source: {namespaceSelector: ns == 'y'}
    - action: Allow
      source: {namespaceSelector: ns == 'z'}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: from-y, namespace: x}
spec:
  podSelector: {}
  policyTypes: [Ingress]
  ingress:
    - from: [{namespaceSelector: {matchLabels: {ns: "y"}}}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: early}
spec:
  order: 999
  namespaceSelector: ns == 'x'
  types: [Ingress]
  ingress:
    - action: Deny
      protocol: TCP
      destination: {ports: [81]}
