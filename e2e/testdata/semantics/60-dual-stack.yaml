# Selectors and named ports match both addresses of a dual-stack pod, while CIDRs match only their own IP family
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: web-of-y, namespace: x}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      source: {namespaceSelector: ns == 'y', selector: app == 'web'}
      destination: {ports: [http]}
---
apiVersion: projectcalico.org/v3
kind: NetworkSet
metadata:
  name: mixed
  namespace: x
  labels: {kind: mixed}
spec:
  nets: [10.65.2.10/32, "fd65::3:0/112"]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: mixed, namespace: x}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: kind == 'mixed'}
