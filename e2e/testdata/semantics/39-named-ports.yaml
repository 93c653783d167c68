# A named port resolves to the number that each destination declares for the rule's protocol
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: http-only}
spec:
  selector: projectcalico.org/namespace == 'x' && pod == 'a'
  types: [Egress]
  egress:
    - action: Allow
      protocol: TCP
      destination: {ports: [http]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: sig-only, namespace: z}
spec:
  selector: pod == 'c'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: SCTP
      destination: {ports: [sig]}
