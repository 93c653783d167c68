# ahmetb/kubernetes-network-policy-recipes#18, kubernetes/website#51402
# Common NetworkPolicy recipes, one per namespace. Peers in a list are ORed; selectors within a peer are ANDed.
apiVersion: v1
kind: Namespace
metadata: { name: guest, labels: { stage: trial } }
---
apiVersion: v1
kind: Pod
metadata: { name: any, namespace: guest, labels: { app: any } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.2, podIPs: [{ ip: 10.0.0.2 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: monitor, namespace: guest, labels: { duty: scrape } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.3, podIPs: [{ ip: 10.0.0.3 }] }
---
apiVersion: v1
kind: Namespace
metadata: { name: prod, labels: { stage: live } }
---
apiVersion: v1
kind: Pod
metadata: { name: any, namespace: prod, labels: { app: any } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.4, podIPs: [{ ip: 10.0.0.4 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: monitor, namespace: prod, labels: { duty: scrape } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.5, podIPs: [{ ip: 10.0.0.5 }] }
---
apiVersion: v1
kind: Namespace
metadata: { name: deny-app, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: web, namespace: deny-app, labels: { app: web } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.6, podIPs: [{ ip: 10.0.0.6 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: other, namespace: deny-app, labels: { app: other } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.7, podIPs: [{ ip: 10.0.0.7 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: web, namespace: deny-app }
spec:
  podSelector: { matchLabels: { app: web } }
  ingress: []
---
apiVersion: v1
kind: Namespace
metadata: { name: limit, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: api, namespace: limit, labels: { app: shop, role: api } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.8, podIPs: [{ ip: 10.0.0.8 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: front, namespace: limit, labels: { app: shop } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.9, podIPs: [{ ip: 10.0.0.9 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: other, namespace: limit, labels: { app: other } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.10, podIPs: [{ ip: 10.0.0.10 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: api, namespace: limit }
spec:
  podSelector: { matchLabels: { app: shop, role: api } }
  ingress:
    - from: [{ podSelector: { matchLabels: { app: shop } } }]
---
apiVersion: v1
kind: Namespace
metadata: { name: allow-all, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: web, namespace: allow-all, labels: { app: web } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.11, podIPs: [{ ip: 10.0.0.11 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: web, namespace: allow-all }
spec:
  podSelector: { matchLabels: { app: web } }
  ingress: [{}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: none, namespace: allow-all }
spec:
  podSelector: { matchLabels: { app: web } }
  ingress: []
---
apiVersion: v1
kind: Namespace
metadata: { name: deny-all, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: deny-all, labels: { app: a } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.12, podIPs: [{ ip: 10.0.0.12 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: b, namespace: deny-all, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.13, podIPs: [{ ip: 10.0.0.13 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: deny, namespace: deny-all }
spec:
  podSelector: {}
  ingress: []
---
apiVersion: v1
kind: Namespace
metadata: { name: own-only, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: own-only, labels: { app: a } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.14, podIPs: [{ ip: 10.0.0.14 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: b, namespace: own-only, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.15, podIPs: [{ ip: 10.0.0.15 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: own, namespace: own-only }
spec:
  podSelector: {}
  ingress:
    - from: [{ podSelector: {} }]
---
apiVersion: v1
kind: Namespace
metadata: { name: all-spaces, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: web, namespace: all-spaces, labels: { app: web } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.16, podIPs: [{ ip: 10.0.0.16 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: pods, namespace: all-spaces }
spec:
  podSelector: { matchLabels: { app: web } }
  ingress:
    - from: [{ namespaceSelector: {} }]
---
apiVersion: v1
kind: Namespace
metadata: { name: one-space, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: web, namespace: one-space, labels: { app: web } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.17, podIPs: [{ ip: 10.0.0.17 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: own, namespace: one-space, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.18, podIPs: [{ ip: 10.0.0.18 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: prod, namespace: one-space }
spec:
  podSelector: { matchLabels: { app: web } }
  ingress:
    - from: [{ namespaceSelector: { matchLabels: { stage: live } } }]
---
apiVersion: v1
kind: Namespace
metadata: { name: both-at-once, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: web, namespace: both-at-once, labels: { app: web } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.19, podIPs: [{ ip: 10.0.0.19 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: monitor, namespace: both-at-once, labels: { duty: scrape } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.20, podIPs: [{ ip: 10.0.0.20 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: both, namespace: both-at-once }
spec:
  podSelector: { matchLabels: { app: web } }
  ingress:
    - from: [{ namespaceSelector: { matchLabels: { stage: live } }, podSelector: { matchLabels: { duty: scrape } } }]
---
apiVersion: v1
kind: Namespace
metadata: { name: either, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: web, namespace: either, labels: { app: web } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.21, podIPs: [{ ip: 10.0.0.21 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: monitor, namespace: either, labels: { duty: scrape } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.22, podIPs: [{ ip: 10.0.0.22 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: own, namespace: either, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.23, podIPs: [{ ip: 10.0.0.23 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: either, namespace: either }
spec:
  podSelector: { matchLabels: { app: web } }
  ingress:
    - from:
        - namespaceSelector: { matchLabels: { stage: live } }
        - podSelector: { matchLabels: { duty: scrape } }
        - ipBlock: { cidr: 203.0.113.0/24, except: [203.0.113.128/25] }
---
apiVersion: v1
kind: Namespace
metadata: { name: outside, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: web, namespace: outside, labels: { app: web } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.24, podIPs: [{ ip: 10.0.0.24 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: other, namespace: outside, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.25, podIPs: [{ ip: 10.0.0.25 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: none, namespace: outside }
spec:
  podSelector: {}
  ingress: []
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: outside, namespace: outside }
spec:
  podSelector: { matchLabels: { app: web } }
  ingress: [{ from: [] }]
---
apiVersion: v1
kind: Namespace
metadata: { name: one-port, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: api, namespace: one-port, labels: { app: api } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.26, podIPs: [{ ip: 10.0.0.26 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: monitor, namespace: one-port, labels: { duty: scrape } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.27, podIPs: [{ ip: 10.0.0.27 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: other, namespace: one-port, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.28, podIPs: [{ ip: 10.0.0.28 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: metrics, namespace: one-port }
spec:
  podSelector: { matchLabels: { app: api } }
  ingress:
    - ports: [{ port: 9102 }]
      from: [{ podSelector: { matchLabels: { duty: scrape } } }]
---
apiVersion: v1
kind: Namespace
metadata: { name: many, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: db, namespace: many, labels: { app: shop, role: db } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.29, podIPs: [{ ip: 10.0.0.29 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: search, namespace: many, labels: { app: shop, role: search } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.30, podIPs: [{ ip: 10.0.0.30 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: api, namespace: many, labels: { app: shop, role: api } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.31, podIPs: [{ ip: 10.0.0.31 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: stock, namespace: many, labels: { app: stock, role: web } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.32, podIPs: [{ ip: 10.0.0.32 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: front, namespace: many, labels: { app: shop, role: web } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.33, podIPs: [{ ip: 10.0.0.33 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: db, namespace: many }
spec:
  podSelector: { matchLabels: { app: shop, role: db } }
  ingress:
    - from:
        - podSelector: { matchLabels: { app: shop, role: search } }
        - podSelector: { matchLabels: { app: shop, role: api } }
        - podSelector: { matchLabels: { app: stock, role: web } }
---
apiVersion: v1
kind: Namespace
metadata: { name: no-egress, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: shut, namespace: no-egress, labels: { app: shut } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.34, podIPs: [{ ip: 10.0.0.34 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: names, namespace: no-egress, labels: { app: names } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.35, podIPs: [{ ip: 10.0.0.35 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: other, namespace: no-egress, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.36, podIPs: [{ ip: 10.0.0.36 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: shut, namespace: no-egress }
spec:
  podSelector: { matchLabels: { app: shut } }
  policyTypes: [Egress]
  egress: []
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: names, namespace: no-egress }
spec:
  podSelector: { matchLabels: { app: names } }
  policyTypes: [Egress]
  egress:
    - ports: [{ port: 53, protocol: UDP }, { port: 53, protocol: TCP }]
---
apiVersion: v1
kind: Namespace
metadata: { name: no-egress-at-all, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: no-egress-at-all, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.37, podIPs: [{ ip: 10.0.0.37 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: b, namespace: no-egress-at-all, labels: { app: b } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.38, podIPs: [{ ip: 10.0.0.38 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: deny, namespace: no-egress-at-all }
spec:
  podSelector: {}
  policyTypes: [Egress]
  egress: []
---
apiVersion: v1
kind: Namespace
metadata: { name: no-outside, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: no-outside, labels: { app: a } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.39, podIPs: [{ ip: 10.0.0.39 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: b, namespace: no-outside, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.40, podIPs: [{ ip: 10.0.0.40 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: inside, namespace: no-outside }
spec:
  podSelector: { matchLabels: { app: a } }
  policyTypes: [Egress]
  egress:
    - ports: [{ port: 53, protocol: UDP }, { port: 53, protocol: TCP }]
    - to: [{ namespaceSelector: {} }]
