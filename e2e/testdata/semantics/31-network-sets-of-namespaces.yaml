# A rule matches NetworkSets in the policy's namespace, or in the namespaces that its namespaceSelector selects
apiVersion: projectcalico.org/v3
kind: NetworkSet
metadata:
  name: friends
  namespace: x
  labels: {kind: friend}
spec:
  nets: [10.65.3.11/32]
---
apiVersion: projectcalico.org/v3
kind: NetworkSet
metadata:
  name: friends
  namespace: "y"
  labels: {kind: friend}
spec:
  nets: [10.65.3.12/32]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: own-friends, namespace: x}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: kind == 'friend'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: friends-of-blue, namespace: x}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: kind == 'friend', namespaceSelector: team == 'blue'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: all-friends, namespace: x}
spec:
  selector: pod == 'c'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: kind == 'friend', namespaceSelector: all()}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: friends-of-anybody}
spec:
  selector: projectcalico.org/namespace == 'y' && pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: kind == 'friend'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: everything-red, namespace: "y"}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: all(), namespaceSelector: team == 'red'}
