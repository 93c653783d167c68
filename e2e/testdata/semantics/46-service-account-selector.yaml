# A policy's serviceAccountSelector selects pods by service account labels and is ANDed with its selector
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: backends, namespace: x}
spec:
  serviceAccountSelector: role == 'backend'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: pod == 'a'}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: b-at-the-edge}
spec:
  selector: pod == 'b'
  serviceAccountSelector: tier == 'edge'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      destination: {ports: [8080]}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: not-a-frontend}
spec:
  namespaceSelector: ns == 'z'
  serviceAccountSelector: role != 'frontend' && has(role)
  types: [Egress]
  egress:
    - action: Allow
      protocol: UDP
