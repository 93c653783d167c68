# Policies without an order are evaluated last, after Kubernetes policies, and sorted by name
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: aaa-no-udp, namespace: x}
spec:
  types: [Ingress]
  ingress: [{action: Deny, protocol: UDP}]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: bbb-from-b, namespace: x}
spec:
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: pod == 'b'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: zzz-from-y, namespace: x}
spec:
  order: 3000000
  types: [Ingress]
  ingress:
    - action: Allow
      source: {namespaceSelector: ns == 'y'}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: zzz-from-z, namespace: x}
spec:
  podSelector: {}
  policyTypes: [Ingress]
  ingress:
    - from: [{namespaceSelector: {matchLabels: {ns: z}}}]
