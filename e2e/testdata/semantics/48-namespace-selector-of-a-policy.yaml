# A global policy's namespaceSelector selects pods by namespace labels and is ANDed with its selector
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: databases-of-production}
spec:
  order: 1
  namespaceSelector: stage == 'prod'
  selector: app contains 'db'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: app == 'api'}
    - action: Deny
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: no-sctp-in-any-namespace}
spec:
  order: 2
  namespaceSelector: all()
  types: [Ingress]
  ingress:
    - action: Deny
      protocol: SCTP
    - action: Pass
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: by-name}
spec:
  order: 3
  namespaceSelector: projectcalico.org/name == 'z' && kubernetes.io/metadata.name == 'z'
  types: [Egress]
  egress:
    - action: Allow
      protocol: TCP
