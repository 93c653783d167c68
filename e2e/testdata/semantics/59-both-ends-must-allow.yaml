# A connection must be allowed by both the source's egress policy and the destination's ingress policy
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: tcp-to-y, namespace: x}
spec:
  selector: pod == 'a'
  types: [Egress]
  egress:
    - action: Allow
      protocol: TCP
      destination: {namespaceSelector: ns == 'y', ports: [80, 81]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: only-81, namespace: "y"}
spec:
  podSelector: {matchLabels: {pod: b}}
  policyTypes: [Ingress]
  ingress:
    - from: [{namespaceSelector: {matchLabels: {ns: x}}}]
      ports: [{port: 81, protocol: TCP}, {port: 80, protocol: UDP}]
