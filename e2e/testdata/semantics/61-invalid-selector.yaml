# A policy with an invalid selector fails closed by isolating every pod in its scope; other policies still apply
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: broken, namespace: x}
spec:
  order: 10
  selector: pod == 'a' &&
  types: [Ingress]
  ingress: [{action: Allow}]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: from-z, namespace: x}
spec:
  order: 5
  selector: pod in {'a', 'b'}
  types: [Ingress]
  ingress:
    - action: Allow
      source: {namespaceSelector: ns == 'z'}
