# cilium/cilium#23154, projectcalico/calico#6898
# A namespace selector matches namespace labels, never pod labels. The label "name" exists only if a user sets it.
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: {} }
---
apiVersion: v1
kind: Namespace
metadata: { name: "y", labels: { app: some-pod } }
---
apiVersion: v1
kind: Namespace
metadata: { name: some-pod, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: some-pod, namespace: x, labels: { app: some-pod } }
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
metadata: { name: p, namespace: some-pod, labels: { app: some-pod } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.3, podIPs: [{ ip: 10.0.0.3 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: server, namespace: "y", labels: { app: server } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.4, podIPs: [{ ip: 10.0.0.4 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: by-name, namespace: "y", labels: { app: by-name } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.5, podIPs: [{ ip: 10.0.0.5 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: by-label, namespace: "y" }
spec:
  podSelector: { matchLabels: { app: server } }
  ingress:
    - from: [{ namespaceSelector: { matchLabels: { app: some-pod } } }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: by-name, namespace: "y" }
spec:
  podSelector: { matchLabels: { app: by-name } }
  ingress:
    - from:
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: x } }
        - namespaceSelector: { matchLabels: { name: some-pod } }
