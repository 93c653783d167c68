# projectcalico/calico#12851, projectcalico/calico#12650, projectcalico/calico#13477
# CIDRs in a network set can be nested, contain selected pods, or cover all addresses.
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: { team: x } }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: x, labels: { app: a } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 192.168.0.1, podIPs: [{ ip: 192.168.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: b, namespace: x, labels: { app: b, zone: in } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 192.168.0.2, podIPs: [{ ip: 192.168.0.2 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: c, namespace: x, labels: { app: c, zone: in } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.9.0.3, podIPs: [{ ip: 10.9.0.3 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: d, namespace: x, labels: { app: d } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 192.168.0.4, podIPs: [{ ip: 192.168.0.4 }] }
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata: { name: inside, labels: { zone: in } }
spec:
  nets: [192.168.0.0/16, 192.168.0.0/24, 192.168.7.7/32]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata: { name: world, labels: { zone: all } }
spec:
  nets: [0.0.0.0/0]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: { name: from-inside }
spec:
  selector: app == 'a'
  types: [Ingress]
  ingress:
    - { action: Allow, source: { selector: zone == 'in' } }
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: { name: to-all }
spec:
  selector: app == 'd'
  types: [Egress]
  egress:
    - { action: Deny, protocol: TCP, destination: { selector: zone == 'all', ports: [25] } }
    - { action: Allow }
