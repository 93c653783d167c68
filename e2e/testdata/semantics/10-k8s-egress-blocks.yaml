# Kubernetes: egress peers are additive, so one peer can allow addresses in another peer's except list
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: hole-on-one-port, namespace: x}
spec:
  podSelector: {matchLabels: {pod: a}}
  policyTypes: [Egress]
  egress:
    - to: [{ipBlock: {cidr: 10.65.2.0/24}}]
      ports: [{port: 8000, protocol: TCP}]
    - to: [{ipBlock: {cidr: 0.0.0.0/0, except: [10.65.2.0/24]}}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: two-hosts-and-the-world, namespace: x}
spec:
  podSelector: {matchLabels: {pod: b}}
  policyTypes: [Egress]
  egress:
    - to:
        - ipBlock: {cidr: 10.65.2.10/32}
        - ipBlock: {cidr: 10.65.3.11/32}
        - ipBlock: {cidr: 0.0.0.0/0, except: [10.65.0.0/16]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: neighbours-and-the-world, namespace: x}
spec:
  podSelector: {matchLabels: {pod: c}}
  policyTypes: [Egress]
  egress:
    - to:
        - podSelector: {}
        - ipBlock: {cidr: 0.0.0.0/0, except: [10.65.0.0/16]}
