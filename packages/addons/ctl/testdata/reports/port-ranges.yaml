# cilium/cilium#28684, cilium/cilium#21184
# endPort is honored, and a protocol without a port matches all ports.
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: x, labels: { app: a } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.1, podIPs: [{ ip: 10.0.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: b, namespace: x, labels: { app: b } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.2, podIPs: [{ ip: 10.0.0.2 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: range, namespace: x }
spec:
  podSelector: { matchLabels: { app: a } }
  ingress:
    - ports: [{ port: 79, endPort: 81 }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: protocol, namespace: x }
spec:
  podSelector: { matchLabels: { app: b } }
  ingress:
    - ports: [{ protocol: UDP }, { protocol: UDP, port: 80 }]
