# projectcalico/calico#1338
# A selector in a namespaced policy matches only that namespace. An empty egress list does not imply the Egress type.
apiVersion: v1
kind: Namespace
metadata: { name: a, labels: {} }
---
apiVersion: v1
kind: Namespace
metadata: { name: b, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: server, namespace: a, labels: { ns: a } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.1, podIPs: [{ ip: 10.0.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: stranger, namespace: a, labels: { ns: b } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.2, podIPs: [{ ip: 10.0.0.2 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: client, namespace: b, labels: { ns: b } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.3, podIPs: [{ ip: 10.0.0.3 }] }
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: { name: deny-from-b, namespace: a }
spec:
  selector: ns == 'a'
  order: 100
  egress: []
  ingress:
    - { action: Deny, protocol: TCP, source: { selector: ns == 'b' } }
    - { action: Allow }
