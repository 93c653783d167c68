# Azure/azure-container-networking#4866, cloudnativelabs/kube-router#614
# NotIn excludes each of its values, and all matchExpressions must match.
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: { env: a } }
---
apiVersion: v1
kind: Namespace
metadata: { name: "y", labels: { env: b } }
---
apiVersion: v1
kind: Namespace
metadata: { name: z, labels: { env: c } }
---
apiVersion: v1
kind: Namespace
metadata: { name: w, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: p, namespace: x, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.1, podIPs: [{ ip: 10.0.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: p, namespace: "y", labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.2, podIPs: [{ ip: 10.0.0.2 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: p, namespace: z, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.3, podIPs: [{ ip: 10.0.0.3 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: p, namespace: w, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.4, podIPs: [{ ip: 10.0.0.4 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: server, namespace: x, labels: { app: s } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.9, podIPs: [{ ip: 10.0.0.9 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: other, namespace: x, labels: { app: s, gone: "" } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.10, podIPs: [{ ip: 10.0.0.10 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: not-in, namespace: x }
spec:
  podSelector:
    matchExpressions:
      - { key: app, operator: In, values: [s, t] }
      - { key: gone, operator: DoesNotExist }
  ingress:
    - from: [{ namespaceSelector: { matchExpressions: [{ key: env, operator: NotIn, values: [a, b] }] } }]
      ports: [{ protocol: TCP }]
