# The fields of a rule are ANDed, and the entries of a list are ORed
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: net-and-selector, namespace: x}
spec:
  selector: pod == 'a'
  types: [Egress]
  egress:
    - action: Allow
      destination:
        nets: [10.65.2.0/24, 10.65.2.10/32, 10.65.1.12/32]
        namespaceSelector: all()
        selector: app in {'web', 'db'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: both-sides, namespace: x}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {nets: [10.65.3.0/24]}
      destination: {nets: [10.65.1.11/32]}
    - action: Allow
      source: {nets: [10.65.2.0/24]}
      destination: {nets: [10.65.1.10/32]}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: web-keeps-off-databases}
spec:
  order: 1
  namespaceSelector: ns in {'y', 'z'}
  types: [Ingress]
  ingress:
    - action: Deny
      source: {selector: app == 'web'}
      destination: {selector: app == 'db'}
    - action: Allow
