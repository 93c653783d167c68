# Selectors in global policies match GlobalNetworkSets, while namespaced policies need global()
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata:
  name: partners
  labels: {kind: partner}
spec:
  nets: [10.65.2.0/24, "fd65::2:0/112"]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata:
  name: blocked
  labels: {kind: blocked}
spec:
  nets: [10.65.2.10, 10.65.1.12]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: partners-of-x}
spec:
  selector: projectcalico.org/namespace == 'x'
  types: [Ingress]
  ingress:
    - action: Deny
      source: {selector: kind == 'blocked'}
    - action: Allow
      source: {selector: kind == 'partner'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: own-namespace, namespace: z}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: kind == 'partner' || pod == 'b'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: global-ones, namespace: z}
spec:
  selector: pod == 'c'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: kind == 'partner', namespaceSelector: global()}
