# notSelector combined with selector filters by label, while notSelector alone excludes addresses
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata:
  name: wide
  labels: {kind: wide}
spec:
  nets: [10.65.2.8/30, 10.65.3.0/24]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata:
  name: narrow
  labels: {kind: narrow}
spec:
  nets: [10.65.2.0/24]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: one-set}
spec:
  selector: projectcalico.org/namespace == 'x' && pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      source: {selector: has(kind), notSelector: kind == 'narrow'}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: net-and-not-set}
spec:
  selector: projectcalico.org/namespace == 'x' && pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {nets: [10.65.0.0/16], notSelector: kind == 'narrow'}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: only-not}
spec:
  selector: projectcalico.org/namespace == 'z' && pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {notSelector: kind == 'narrow'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: only-not-in-a-namespace, namespace: "y"}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {notSelector: app == 'db'}
