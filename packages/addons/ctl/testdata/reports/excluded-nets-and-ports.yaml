# projectcalico/calico#7739, cilium/cilium#20914
# All fields of a rule must match, so notNets excludes a network on every port. Also covers an exception to a Deny rule.
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: x, labels: { role: app } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.1, podIPs: [{ ip: 10.0.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: t, namespace: x, labels: { role: test } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.2, podIPs: [{ ip: 10.0.0.2 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: d, namespace: x, labels: { role: denied } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.3, podIPs: [{ ip: 10.0.0.3 }] }
---
apiVersion: crd.projectcalico.org/v1
kind: GlobalNetworkPolicy
metadata: { name: allow-but-some }
spec:
  order: 10
  selector: role in {'app', 'test'}
  types: [Egress]
  egress:
    - action: Allow
      metadata: { annotations: { from: all-but-test, to: all-but-some-nets } }
      protocol: TCP
      source: { selector: "role != 'test'" }
      destination: { notNets: [192.168.105.192/27, 192.168.105.224/27], notPorts: [4444] }
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: { name: deny-but-one }
spec:
  order: 20
  selector: role == 'denied'
  types: [Egress]
  egress:
    - { action: Deny, destination: { nets: [1.0.0.0/8], notNets: [1.1.1.1/32] } }
    - { action: Allow }
