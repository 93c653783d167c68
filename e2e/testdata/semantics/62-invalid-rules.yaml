# Invalid rules fail closed: an Allow rule or ipBlock matches nothing, and a Deny rule matches on its valid fields
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: broken-rules, namespace: "y"}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {nets: [10.65.1.0/99]}
    - action: Deny
      protocol: TCP
      source: {selector: app ==}
      destination: {ports: [81]}
    - action: Allow
      protocol: TCP
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: broken-block, namespace: x}
spec:
  podSelector: {matchLabels: {pod: a}}
  policyTypes: [Ingress]
  ingress:
    - from: [{ipBlock: {cidr: 10.65.2.0/55}}]
    - from: [{podSelector: {matchLabels: {pod: b}}}]
