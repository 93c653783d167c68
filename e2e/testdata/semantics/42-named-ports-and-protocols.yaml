# A named port matches any declared protocol unless the rule specifies a protocol
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: dns-any, namespace: z}
spec:
  selector: pod == 'a'
  types: [Egress]
  egress:
    - action: Allow
      destination: {ports: [dns]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: dns-udp, namespace: z}
spec:
  selector: pod == 'b'
  types: [Egress]
  egress:
    - action: Allow
      protocol: UDP
      destination: {ports: [dns]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: http-udp, namespace: z}
spec:
  selector: pod == 'c'
  types: [Egress]
  egress:
    - action: Allow
      protocol: UDP
      destination: {ports: [http]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: quic-any, namespace: "y"}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      destination: {ports: [quic]}
