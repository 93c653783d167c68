# projectcalico/calico#2993, projectcalico/felix#1947
# A peer's namespace selector and pod selector must both match.
apiVersion: v1
kind: Namespace
metadata: { name: servers, labels: {} }
---
apiVersion: v1
kind: Namespace
metadata: { name: b, labels: { ns-name: b } }
---
apiVersion: v1
kind: Namespace
metadata: { name: c, labels: { ns-name: c } }
---
apiVersion: v1
kind: Pod
metadata: { name: server, namespace: servers, labels: { app: server } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.1, podIPs: [{ ip: 10.0.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: client, namespace: b, labels: { app: client } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.2, podIPs: [{ ip: 10.0.0.2 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: client, namespace: c, labels: { app: client } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.3, podIPs: [{ ip: 10.0.0.3 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: other, namespace: c, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.4, podIPs: [{ ip: 10.0.0.4 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: client, namespace: servers, labels: { app: client } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.5, podIPs: [{ ip: 10.0.0.5 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: both, namespace: servers }
spec:
  podSelector: { matchLabels: { app: server } }
  ingress:
    - from:
        - namespaceSelector: { matchLabels: { ns-name: c } }
          podSelector: { matchLabels: { app: client } }
