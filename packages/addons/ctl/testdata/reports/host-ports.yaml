# projectcalico/calico#7785, projectcalico/calico#8632, projectcalico/calico#6485
# Failsafe ports stay open regardless of policy. A preDNAT policy with egress rules is still enforced as preDNAT.
apiVersion: v1
kind: Node
metadata: { name: n1 }
status: { addresses: [{ type: InternalIP, address: 192.168.0.1 }] }
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata: { name: known, labels: { list: known } }
spec: { nets: [203.0.113.0/24] }
---
apiVersion: projectcalico.org/v3
kind: HostEndpoint
metadata: { name: n1, labels: { role: node } }
spec: { node: n1, interfaceName: eth0, expectedIPs: [192.168.0.1] }
---
apiVersion: crd.projectcalico.org/v1
kind: GlobalNetworkPolicy
metadata: { name: web }
spec:
  applyOnForward: true
  preDNAT: true
  selector: role == 'node'
  order: 2000
  ingress: [{ action: Allow, protocol: TCP, destination: { ports: [25, 10250] } }]
  egress: [{ action: Allow }]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: { name: external }
spec:
  order: 3000
  selector: role == 'node'
  types: [Ingress]
  ingress:
    - { action: Allow, protocol: TCP, source: { selector: list == 'known' }, destination: { ports: [80] } }
    - { action: Deny, protocol: TCP, destination: { ports: [6443, 2379] } }
