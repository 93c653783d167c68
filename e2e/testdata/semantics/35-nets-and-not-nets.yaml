# notNets excludes CIDRs from nets, and a rule is skipped for an IP family that its CIDR list does not include
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: with-holes, namespace: x}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {nets: [10.65.2.0/24, 10.65.3.0/24], notNets: [10.65.2.8/30, 10.65.3.12]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: only-a-hole, namespace: x}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {notNets: [10.65.2.0/24]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: deny-but-x-six, namespace: "y"}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Deny
      source: {notNets: ["fd65::1:0/112"]}
    - action: Allow
      protocol: TCP
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: from-x-six, namespace: "y"}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {nets: ["fd65::1:0/112", "fd65::3:13"]}
