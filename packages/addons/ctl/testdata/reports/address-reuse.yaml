# antrea-io/antrea#6507, antrea-io/antrea#3468, cloudnativelabs/kube-router#1056
# A reused IP address belongs to the running pod, both in IP sets and for that pod's own policy.
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: job, namespace: x, labels: { app: job } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Succeeded, podIP: 10.0.0.1, podIPs: [{ ip: 10.0.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: evicted, namespace: x, labels: { app: job } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Failed, podIP: 10.0.0.1, podIPs: [{ ip: 10.0.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: runs, namespace: x, labels: { app: client } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.1, podIPs: [{ ip: 10.0.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: server, namespace: x, labels: { app: server } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.2, podIPs: [{ ip: 10.0.0.2 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: from-client, namespace: x }
spec:
  podSelector: { matchLabels: { app: server } }
  ingress:
    - from: [{ podSelector: { matchLabels: { app: client } } }]
      ports: [{ port: 80 }]
    - from: [{ podSelector: { matchLabels: { app: job } } }]
      ports: [{ port: 81 }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: job-shut, namespace: x }
spec:
  podSelector: { matchLabels: { app: job } }
  policyTypes: [Ingress, Egress]
