# A shop with a web frontend, an API and a database. Each Pod runs as a network namespace that listens on its
# containerPorts and uses the addresses in status.podIPs.
apiVersion: v1
kind: Namespace
metadata:
  name: shop
  labels: { team: shop }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: api, namespace: shop, labels: { role: backend } }
---
apiVersion: v1
kind: Pod
metadata: { name: web, namespace: shop, labels: { app: web } }
spec:
  nodeName: oak
  containers: [{ name: web, ports: [{ name: http, containerPort: 8080 }] }]
status: { phase: Running, podIPs: [{ ip: 10.65.1.10 }, { ip: "fd65::1:10" }] }
---
apiVersion: v1
kind: Pod
metadata: { name: api, namespace: shop, labels: { app: api } }
spec:
  nodeName: elm
  serviceAccountName: api
  containers:
    - name: api
      ports:
        - { name: rest, containerPort: 9000 }
        - { name: metrics, containerPort: 9102 }
status: { phase: Running, podIPs: [{ ip: 10.65.2.10 }, { ip: "fd65::2:10" }] }
---
apiVersion: v1
kind: Pod
metadata: { name: db, namespace: shop, labels: { app: db } }
spec:
  nodeName: elm
  containers: [{ name: db, ports: [{ name: sql, containerPort: 5432 }] }]
status: { phase: Running, podIPs: [{ ip: 10.65.2.11 }] }
