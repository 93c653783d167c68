# Negated namespace and service account selectors match GlobalNetworkSets; a NetworkSet inherits its namespace's labels
#
# 10.65.2.10 is pod y/a (team=blue, role=frontend). It is also in the global set "outsider", which has neither label.
# 10.65.2.12 is pod y/c. It is also in the NetworkSet "insider" in namespace y.
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata: {name: outsider}
spec:
  nets: [10.65.2.10/32]
---
apiVersion: projectcalico.org/v3
kind: NetworkSet
metadata: {name: insider, namespace: "y"}
spec:
  nets: [10.65.2.12/32]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: not-blue, namespace: x}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {namespaceSelector: team != 'blue'}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: not-a-frontend}
spec:
  selector: projectcalico.org/namespace == 'x' && pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {serviceAccounts: {selector: "role not in {'frontend', 'batch'}"}}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: not-a-frontend-of-y, namespace: "y"}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {serviceAccounts: {selector: role != 'frontend'}}
