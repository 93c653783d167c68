# kubernetes/kubernetes#87305, projectcalico/libcalico-go#1182
# An SCTP port does not match TCP traffic, and vice versa.
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: {} }
---
apiVersion: v1
kind: Namespace
metadata: { name: ingress, labels: { traffic-policy: ingress-allow } }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: x, labels: { role: web } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.1, podIPs: [{ ip: 10.0.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: b, namespace: ingress, labels: { web-ingress: allowed } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.2, podIPs: [{ ip: 10.0.0.2 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: sctp, namespace: x }
spec:
  podSelector: { matchLabels: { role: web } }
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: { matchLabels: { traffic-policy: ingress-allow } }
          podSelector: { matchLabels: { web-ingress: allowed } }
      ports: [{ protocol: SCTP, port: 3301 }, { protocol: TCP, port: 443 }]
