# aws/amazon-network-policy-controller-k8s#98, #121, #197, Azure/azure-container-networking#432, antrea-io/antrea#367, #386
# Rules are additive: one rule can allow traffic that another omits. A rule's ports apply only to its own peers.
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: x, labels: { app: a } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.9.0.1, podIPs: [{ ip: 10.9.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: b, namespace: x, labels: { app: b } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.9.0.2, podIPs: [{ ip: 10.9.0.2 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: c, namespace: x, labels: { app: c } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.9.0.3, podIPs: [{ ip: 10.9.0.3 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: d, namespace: x, labels: { app: d } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.9.0.4, podIPs: [{ ip: 10.9.0.4 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: dns-anywhere, namespace: x }
spec:
  podSelector: { matchLabels: { app: a } }
  policyTypes: [Egress]
  egress:
    - ports: [{ port: 53, protocol: UDP }, { port: 53, protocol: TCP }]
      to: [{ ipBlock: { cidr: 0.0.0.0/0 } }]
    - to: [{ ipBlock: { cidr: 0.0.0.0/0, except: [10.0.0.0/8, 192.168.0.0/16] } }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: all-and-one-port, namespace: x }
spec:
  podSelector: { matchLabels: { app: b } }
  policyTypes: [Egress]
  egress:
    - { to: [{ ipBlock: { cidr: 10.0.0.0/16 } }], ports: [{ port: 443 }] }
    - { to: [{ ipBlock: { cidr: 10.0.0.0/16 } }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: ports-of-peers, namespace: x }
spec:
  podSelector: { matchLabels: { app: c } }
  policyTypes: [Egress]
  egress:
    - { to: [{ ipBlock: { cidr: 10.0.0.4/32 } }], ports: [{ port: 80 }] }
    - { to: [{ ipBlock: { cidr: 10.0.0.5/32 } }], ports: [{ port: 443 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: all-but, namespace: x }
spec:
  podSelector: { matchLabels: { app: d } }
  ingress:
    - from: [{ ipBlock: { cidr: 10.0.0.0/8, except: [10.0.1.0/24] } }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: the-rest, namespace: x }
spec:
  podSelector: { matchLabels: { app: d } }
  ingress:
    - from: [{ ipBlock: { cidr: 10.0.1.0/24 } }]
      ports: [{ port: 8080 }]
