# A tier's default action does not apply to an endpoint that only staged policies select
apiVersion: projectcalico.org/v3
kind: Tier
metadata: {name: trial}
spec: {order: 5, defaultAction: Deny}
---
apiVersion: projectcalico.org/v3
kind: StagedGlobalNetworkPolicy
metadata: {name: maybe}
spec:
  tier: trial
  order: 1
  namespaceSelector: ns == 'x'
  types: [Ingress, Egress]
  ingress: [{action: Deny, protocol: TCP, destination: {ports: [80]}}]
  egress: [{action: Deny}]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: surely, namespace: x}
spec:
  tier: trial
  order: 2
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      destination: {ports: [80]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: default-tier, namespace: x}
spec:
  selector: pod in {'a', 'c'}
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: UDP
