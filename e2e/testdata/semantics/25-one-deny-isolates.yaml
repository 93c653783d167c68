# A global policy with only a Deny rule isolates every pod, so traffic that is not allowed or passed is denied
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: no-udp-81}
spec:
  order: 999
  types: [Ingress]
  ingress:
    - action: Deny
      protocol: UDP
      destination: {ports: [81]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: same-namespace, namespace: x}
spec:
  podSelector: {}
  ingress:
    - from: [{podSelector: {}}]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: leave-it-to-the-profile, namespace: z}
spec:
  order: 2000
  types: [Ingress]
  ingress: [{action: Pass}]
