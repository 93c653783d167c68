# Kubernetes: an empty rule list allows nothing, an empty rule allows everything, and policyTypes is inferred if unset
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: closed, namespace: "y"}
spec:
  podSelector:
    matchExpressions: [{key: pod, operator: In, values: [a, b]}]
  policyTypes: [Ingress]
  ingress: []
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: open, namespace: "y"}
spec:
  podSelector: {matchLabels: {pod: b}}
  policyTypes: [Ingress]
  ingress: [{}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: nothing-said, namespace: "y"}
spec:
  podSelector: {matchLabels: {pod: c}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: silent, namespace: z}
spec:
  podSelector:
    matchExpressions: [{key: pod, operator: In, values: [a, b]}]
  policyTypes: [Egress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: talkative, namespace: z}
spec:
  podSelector: {matchLabels: {pod: b}}
  policyTypes: [Egress]
  egress: [{}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: types-from-egress, namespace: z}
spec:
  podSelector: {matchLabels: {pod: c}}
  egress:
    - ports: [{port: 80, protocol: TCP}]
