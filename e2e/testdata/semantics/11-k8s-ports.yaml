# Kubernetes: ports match by number (TCP by default), range, protocol or name
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: numbers, namespace: "y"}
spec:
  podSelector: {matchLabels: {pod: a}}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: 80}
        - {protocol: UDP}
        - {protocol: TCP, port: 8000, endPort: 8999}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: by-name, namespace: "y"}
spec:
  podSelector: {matchLabels: {pod: b}}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: http}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: name-not-there, namespace: "y"}
spec:
  podSelector: {matchLabels: {pod: c}}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: http, protocol: TCP}
        - {port: sig, protocol: SCTP}
