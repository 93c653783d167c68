# A tier without a Tier resource is evaluated last and denies by default
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: web-may}
spec:
  tier: lost
  order: 1
  selector: projectcalico.org/namespace == 'x'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: app == 'web'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: pass-tcp, namespace: x}
spec:
  order: 5000
  selector: pod == 'a'
  types: [Ingress]
  ingress: [{action: Pass, protocol: TCP}]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: allow-all, namespace: x}
spec:
  order: 5000
  selector: pod == 'c'
  types: [Ingress]
  ingress: [{action: Allow}]
