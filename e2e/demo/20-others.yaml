# The other workloads: a shared DNS server, Prometheus and an untrusted pod.
apiVersion: v1
kind: Namespace
metadata: { name: infra, labels: { team: platform } }
---
apiVersion: v1
kind: Pod
metadata: { name: dns, namespace: infra, labels: { app: dns } }
spec:
  nodeName: oak
  containers:
    - name: dns
      ports:
        - { name: dns, containerPort: 53, protocol: UDP }
        - { name: dns-tcp, containerPort: 53, protocol: TCP }
status: { phase: Running, podIPs: [{ ip: 10.65.1.53 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: prometheus, namespace: infra, labels: { app: prometheus } }
spec:
  nodeName: elm
  containers: [{ name: prometheus, ports: [{ name: ui, containerPort: 9090 }] }]
status: { phase: Running, podIPs: [{ ip: 10.65.2.90 }] }
---
apiVersion: v1
kind: Namespace
metadata: { name: lab, labels: { team: research } }
---
apiVersion: v1
kind: Pod
metadata: { name: intern, namespace: lab, labels: { app: notebook } }
spec:
  nodeName: oak
  containers: [{ name: notebook, ports: [{ name: ui, containerPort: 8888 }] }]
status: { phase: Running, podIPs: [{ ip: 10.65.1.66 }] }
