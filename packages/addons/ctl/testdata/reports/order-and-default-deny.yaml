# projectcalico/calico#3308, projectcalico/calico#7896, projectcalico/calico#9292, projectcalico/calico#3801
# The lowest order wins regardless of kind. Deny-only and log-only policies also trigger the tier's default deny.
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: { team: x } }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: x, labels: { app: a } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.1, podIPs: [{ ip: 10.0.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: b, namespace: x, labels: { app: b } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.2, podIPs: [{ ip: 10.0.0.2 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: c, namespace: x, labels: { app: c } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.3, podIPs: [{ ip: 10.0.0.3 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: d, namespace: x, labels: { app: d } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.4, podIPs: [{ ip: 10.0.0.4 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: client, namespace: x, labels: { app: client } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.5, podIPs: [{ ip: 10.0.0.5 }] }
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: { name: deny-first }
spec:
  order: 20
  selector: app == 'a'
  types: [Ingress]
  ingress:
    - { action: Deny, protocol: TCP, destination: { ports: [80] } }
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: { name: allow-later, namespace: x }
spec:
  order: 40
  selector: app == 'a'
  types: [Ingress]
  ingress:
    - { action: Allow, protocol: TCP }
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: { name: deny-last }
spec:
  order: 999
  selector: app in {'b', 'c'}
  types: [Ingress]
  ingress:
    - { action: Deny, protocol: TCP, destination: { ports: [22] } }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: b, namespace: x }
spec:
  podSelector: { matchLabels: { app: b } }
  ingress:
    - ports: [{ port: 80 }, { port: 22 }]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: { name: log, namespace: x }
spec:
  selector: app == 'd'
  types: [Ingress]
  ingress:
    - { action: Log }
