# A namespace with three pods on two nodes, and pods in another namespace.
apiVersion: v1
kind: Namespace
metadata: { name: shop, labels: { team: shop } }
---
apiVersion: v1
kind: Namespace
metadata: { name: other }
---
apiVersion: v1
kind: Pod
metadata: { name: web, namespace: shop, labels: { app: web } }
spec:
  nodeName: node-1
  containers: [{ name: c, ports: [{ containerPort: 80, name: http }] }]
status: { podIP: 10.0.1.1, phase: Running }
---
apiVersion: v1
kind: Pod
metadata: { name: db, namespace: shop, labels: { app: db } }
spec:
  nodeName: node-2
  containers: [{ name: c, ports: [{ containerPort: 5432 }] }]
status: { podIP: 10.0.2.1, phase: Running }
---
apiVersion: v1
kind: Pod
metadata: { name: job, namespace: shop, labels: { app: job } }
spec:
  nodeName: node-2
  containers: [{ name: c }]
status: { podIP: 10.0.2.2, phase: Succeeded }
---
apiVersion: v1
kind: Pod
metadata: { name: agent, namespace: other, labels: { app: agent } }
spec:
  nodeName: node-1
  hostNetwork: true
  containers: [{ name: c }]
status: { podIP: 192.168.0.1, phase: Running }
---
apiVersion: v1
kind: Pod
metadata: { name: guest, namespace: other, labels: { app: guest } }
spec:
  nodeName: node-1
  containers: [{ name: c }]
status: { podIP: 10.0.1.2, phase: Running }
