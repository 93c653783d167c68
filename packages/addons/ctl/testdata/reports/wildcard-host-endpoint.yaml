# projectcalico/vpp-dataplane#299, projectcalico/felix#2991
# On a wildcard host endpoint, preDNAT policy also covers pod interfaces, and doNotTrack policy does not apply.
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: {} }
---
apiVersion: v1
kind: Node
metadata: { name: n1 }
status: { addresses: [{ type: InternalIP, address: 192.168.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: x, labels: { app: a } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.1, podIPs: [{ ip: 10.0.0.1 }] }
---
apiVersion: projectcalico.org/v3
kind: HostEndpoint
metadata: { name: n1-auto, labels: { role: node } }
spec: { node: n1, interfaceName: "*", expectedIPs: [192.168.0.1] }
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: { name: untracked }
spec:
  selector: role == 'node'
  doNotTrack: true
  applyOnForward: true
  types: [Ingress]
  ingress: [{ action: Deny, protocol: TCP, destination: { ports: [9000] } }]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: { name: node-ports }
spec:
  selector: role == 'node'
  preDNAT: true
  applyOnForward: true
  order: 10
  types: [Ingress]
  ingress: [{ action: Deny, protocol: TCP, destination: { ports: [31000] } }]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: { name: host }
spec:
  selector: role == 'node'
  order: 20
  types: [Ingress]
  ingress: [{ action: Allow, protocol: TCP, destination: { ports: [80, 9000, 31000] } }]
