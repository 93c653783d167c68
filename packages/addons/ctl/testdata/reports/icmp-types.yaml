# projectcalico/libcalico-go#652, projectcalico/felix#608
# ICMP type 0 and code 0 are real values, not wildcards. A protocol can be specified by number.
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: x, labels: { app: a } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.1, podIPs: [{ ip: 10.0.0.1 }, { ip: "fd00::1" }] }
---
apiVersion: v1
kind: Pod
metadata: { name: b, namespace: x, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.2, podIPs: [{ ip: 10.0.0.2 }, { ip: "fd00::2" }] }
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: { name: icmp, namespace: x }
spec:
  selector: app == 'a'
  types: [Ingress]
  ingress:
    - { action: Allow, protocol: ICMP, icmp: { type: 0 } }
    - { action: Allow, protocol: ICMP, icmp: { type: 3, code: 0 } }
    - { action: Deny, protocol: ICMP, icmp: { type: 8, code: 7 } }
    - { action: Allow, protocol: ICMP, icmp: { type: 8 } }
    - { action: Allow, protocol: ICMP, icmp: { type: 11, code: 255 } }
    - { action: Allow, protocol: ICMPv6, icmp: { type: 128 } }
    - { action: Allow, protocol: ICMP, notICMP: { type: 5, code: 1 }, source: { nets: [9.0.0.0/8] } }
    - { action: Allow, protocol: 132 }
