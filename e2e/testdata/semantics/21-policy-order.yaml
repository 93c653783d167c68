# Policies in a tier are evaluated in ascending order, regardless of their kind
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: a-allow-all, namespace: x}
spec:
  order: 40
  types: [Ingress]
  ingress: [{action: Allow}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: b-nothing-from-y}
spec:
  order: 20
  selector: projectcalico.org/namespace == 'x'
  types: [Ingress]
  ingress:
    - action: Deny
      source: {namespaceSelector: ns == 'y'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: c-one-exception, namespace: x}
spec:
  order: 10.5
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      source: {namespaceSelector: ns == 'y', selector: pod == 'a'}
      destination: {ports: [80]}
