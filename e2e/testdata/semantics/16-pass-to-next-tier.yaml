# Pass skips the remaining rules and policies of the tier
apiVersion: projectcalico.org/v3
kind: Tier
metadata: {name: first}
spec: {order: 10, defaultAction: Deny}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: sort-by-origin}
spec:
  tier: first
  order: 1
  selector: projectcalico.org/namespace == 'x'
  types: [Ingress]
  ingress:
    - action: Pass
      source: {namespaceSelector: ns == 'y'}
    - action: Allow
      source: {namespaceSelector: ns == 'x'}
    - action: Deny
      source: {namespaceSelector: ns == 'y'}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: nothing-from-y}
spec:
  tier: first
  order: 2
  selector: projectcalico.org/namespace == 'x'
  types: [Ingress]
  ingress:
    - action: Deny
      source: {namespaceSelector: ns == 'y'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: port-80, namespace: x}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      destination: {ports: [80]}
