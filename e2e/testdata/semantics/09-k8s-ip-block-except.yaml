# Kubernetes: an ipBlock matches only its IP family, and its except list does not affect other policies
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: all-but-y, namespace: x}
spec:
  podSelector:
    matchExpressions: [{key: pod, operator: In, values: [a, b]}]
  policyTypes: [Ingress]
  ingress:
    - from: [{ipBlock: {cidr: 10.65.0.0/16, except: [10.65.2.0/24]}}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: all, namespace: x}
spec:
  podSelector: {matchLabels: {pod: b}}
  policyTypes: [Ingress]
  ingress:
    - from: [{ipBlock: {cidr: 10.65.0.0/16}}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: six-but-one, namespace: "y"}
spec:
  podSelector: {matchLabels: {pod: a}}
  policyTypes: [Ingress]
  ingress:
    - from: [{ipBlock: {cidr: "fd65::/16", except: ["fd65::1:10/128"]}}]
