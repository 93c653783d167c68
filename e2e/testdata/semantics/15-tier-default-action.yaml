# A tier's defaultAction applies when no rule matches: Pass continues to the next tier or the profiles, and Deny drops
apiVersion: projectcalico.org/v3
kind: Tier
metadata: {name: gate}
spec: {order: 10, defaultAction: Pass}
---
apiVersion: projectcalico.org/v3
kind: Tier
metadata: {name: wall}
spec: {order: 20, defaultAction: Deny}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: gate, namespace: x}
spec:
  tier: gate
  selector: pod in {'a', 'b'}
  types: [Ingress]
  ingress:
    - action: Deny
      source: {namespaceSelector: ns == 'y', selector: app == 'db'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: wall-b, namespace: x}
spec:
  tier: wall
  selector: pod == 'b'
  types: [Ingress]
  ingress: [{action: Allow, protocol: TCP}]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: wall-c, namespace: x}
spec:
  tier: wall
  selector: pod == 'c'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {namespaceSelector: ns == 'y'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: gate, namespace: "y"}
spec:
  tier: gate
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Deny
      source: {namespaceSelector: ns == 'x', selector: app == 'db'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: port-80, namespace: "y"}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      destination: {ports: [80]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: allow-all-to-c, namespace: x}
spec:
  order: 1
  selector: pod == 'c'
  types: [Ingress]
  ingress: [{action: Allow}]
