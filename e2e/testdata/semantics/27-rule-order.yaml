# The first matching Allow or Deny rule determines the verdict
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: deny-first, namespace: "y"}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Deny
      source: {namespaceSelector: all(), selector: pod == 'c'}
    - action: Allow
    - action: Deny
      protocol: TCP
      destination: {ports: [80]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: allow-first, namespace: "y"}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      destination: {ports: [80]}
    - action: Deny
      source: {namespaceSelector: all(), selector: pod == 'c'}
    - action: Allow
