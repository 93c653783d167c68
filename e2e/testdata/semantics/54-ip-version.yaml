# ipVersion limits an Allow or Deny rule to one IP family
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: four-only, namespace: x}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      ipVersion: 4
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: no-six, namespace: x}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Deny
      ipVersion: 6
    - action: Allow
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: six-over-tcp, namespace: "y"}
spec:
  selector: pod == 'a'
  types: [Egress]
  egress:
    - action: Allow
      ipVersion: 6
      protocol: TCP
    - action: Allow
      ipVersion: 4
      protocol: UDP
