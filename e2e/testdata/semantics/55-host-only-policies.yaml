# doNotTrack and preDNAT policies do not apply to pods, while an applyOnForward policy applies normally
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: untracked}
spec:
  order: 1
  selector: projectcalico.org/namespace == 'x'
  doNotTrack: true
  applyOnForward: true
  types: [Ingress, Egress]
  ingress: [{action: Deny}]
  egress: [{action: Deny}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: before-dnat}
spec:
  order: 1
  selector: projectcalico.org/namespace in {'x', 'z'}
  preDNAT: true
  applyOnForward: true
  types: [Ingress]
  ingress: [{action: Deny}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: forwarded-too}
spec:
  order: 2
  selector: projectcalico.org/namespace == 'y'
  applyOnForward: true
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      destination: {ports: [80]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: ordinary, namespace: z}
spec:
  order: 3
  selector: pod == 'a'
  types: [Ingress]
  ingress: [{action: Allow, protocol: TCP}]
