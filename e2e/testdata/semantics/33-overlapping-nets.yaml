# CIDRs in a network set may overlap, repeat or contain selected pods
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata:
  name: office
  labels: {kind: office}
spec:
  nets: [10.65.2.12/32, 10.65.0.0/16, 10.65.2.0/24, 10.65.2.12]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata:
  name: branch
  labels: {kind: branch}
spec:
  nets: [10.65.2.10/31, 10.65.2.11/32]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata:
  name: second-branch
  labels: {kind: branch}
spec:
  nets: [10.65.2.11/32, "fd65::3:0/112", "fd65::3:13/128"]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: office-and-databases}
spec:
  selector: projectcalico.org/namespace == 'x' && pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: kind == 'office' || app == 'db'}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: branches}
spec:
  selector: projectcalico.org/namespace == 'x' && pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: kind == 'branch'}
