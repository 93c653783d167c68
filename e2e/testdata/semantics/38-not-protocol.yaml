# notProtocol excludes a protocol by name or number
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: no-udp, namespace: x}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      notProtocol: UDP
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: no-six, namespace: x}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      notProtocol: 6
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: sctp-or-nothing, namespace: "y"}
spec:
  selector: pod == 'a'
  types: [Egress]
  egress:
    - action: Deny
      notProtocol: SCTP
    - action: Allow
