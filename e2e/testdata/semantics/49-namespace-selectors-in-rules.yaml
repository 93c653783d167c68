# A rule's namespaceSelector matches by label set, namespace name or missing label, and combines with selector
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: blue-or-green, namespace: x}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {namespaceSelector: "team in {'blue', 'green'}"}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: web-of-any-namespace, namespace: x}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {namespaceSelector: all(), selector: app == 'web'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: z-by-name, namespace: x}
spec:
  selector: pod == 'c'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {namespaceSelector: projectcalico.org/name == 'z'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: no-stage, namespace: "y"}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {namespaceSelector: "!has(stage) && team starts with 'blue'"}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: to-any-namespace}
spec:
  selector: projectcalico.org/namespace == 'y' && pod == 'b'
  types: [Egress]
  egress:
    - action: Allow
      protocol: TCP
      destination: {namespaceSelector: all()}
    - action: Allow
      destination: {namespaceSelector: team == 'blue'}
