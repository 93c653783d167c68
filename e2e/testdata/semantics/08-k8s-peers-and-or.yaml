# Kubernetes: selectors and matchExpressions within a peer are ANDed, and peers are ORed
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: both-in-one-peer, namespace: x}
spec:
  podSelector: {matchLabels: {pod: a}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {matchLabels: {team: blue}}
          podSelector: {matchLabels: {app: web}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: two-peers, namespace: x}
spec:
  podSelector: {matchLabels: {pod: b}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {matchLabels: {team: blue}}
        - podSelector: {matchLabels: {app: web}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: expressions, namespace: x}
spec:
  podSelector:
    matchExpressions: [{key: pod, operator: In, values: [c, other]}]
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {}
          podSelector:
            matchExpressions:
              - {key: app, operator: NotIn, values: [web]}
              - {key: critical, operator: DoesNotExist}
