# Protocols match by number: 6 is TCP, 17 is UDP and 132 is SCTP
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: six, namespace: x}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress: [{action: Allow, protocol: 6}]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: seventeen, namespace: x}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: 17
      destination: {ports: [81]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: one-three-two, namespace: "y"}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress: [{action: Allow, protocol: 132}]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: not-six, namespace: "y"}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Deny
      protocol: 6
      destination: {ports: [81]}
    - action: Deny
      protocol: 255
    - action: Allow
