# Staged policies and staged deletions are never enforced
apiVersion: projectcalico.org/v3
kind: StagedGlobalNetworkPolicy
metadata: {name: deny-everything}
spec:
  order: 1
  selector: all()
  types: [Ingress, Egress]
  ingress: [{action: Deny}]
  egress: [{action: Deny}]
---
apiVersion: projectcalico.org/v3
kind: StagedNetworkPolicy
metadata: {name: let-z-in, namespace: x}
spec:
  stagedAction: Set
  order: 1
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {namespaceSelector: ns == 'z'}
---
apiVersion: projectcalico.org/v3
kind: StagedKubernetesNetworkPolicy
metadata: {name: isolate-y, namespace: "y"}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: real, namespace: x}
spec:
  order: 100
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {namespaceSelector: ns == 'y'}
---
apiVersion: projectcalico.org/v3
kind: StagedNetworkPolicy
metadata: {name: real, namespace: x}
spec:
  stagedAction: Delete
