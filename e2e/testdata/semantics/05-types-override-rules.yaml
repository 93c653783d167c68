# Rules for a direction that is not in types are ignored, and a listed direction without rules denies all traffic
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: ingress-type, namespace: x}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress: [{action: Allow}]
  egress: [{action: Deny}]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: both-types, namespace: x}
spec:
  selector: pod == 'b'
  types: [Ingress, Egress]
  ingress: [{action: Allow}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: egress-type}
spec:
  selector: projectcalico.org/namespace == 'y' && pod == 'c'
  types: [Egress]
  ingress: [{action: Deny}]
  egress:
    - action: Allow
      protocol: TCP
