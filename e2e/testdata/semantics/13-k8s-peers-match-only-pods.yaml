# Kubernetes: peer selectors match only pods, while Calico selectors also match NetworkSets
apiVersion: projectcalico.org/v3
kind: NetworkSet
metadata:
  name: disguise
  namespace: "y"
  labels: {app: web}
spec:
  nets: [10.65.3.0/24]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web-of-y, namespace: x}
spec:
  podSelector: {matchLabels: {pod: a}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {matchLabels: {ns: "y"}}
          podSelector: {matchLabels: {app: web}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: anybody-of-y, namespace: x}
spec:
  podSelector: {matchLabels: {pod: b}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {matchLabels: {ns: "y"}}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: web-of-y-in-calico-words, namespace: x}
spec:
  selector: pod == 'c'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {namespaceSelector: ns == 'y', selector: app == 'web'}
