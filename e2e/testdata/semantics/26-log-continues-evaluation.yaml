# Evaluation continues after a Log rule, and a policy that only logs still triggers the tier's default action
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: log-then-sort, namespace: x}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Log
    - action: Deny
      protocol: UDP
    - action: Log
      source: {selector: app == 'web'}
    - action: Allow
      source: {selector: app == 'web'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: only-log, namespace: x}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress: [{action: Log}]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: log-tcp, namespace: "y"}
spec:
  order: 1
  selector: pod == 'a'
  types: [Ingress]
  ingress: [{action: Log, protocol: TCP}]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: allow-tcp, namespace: "y"}
spec:
  order: 2
  selector: pod == 'a'
  types: [Ingress]
  ingress: [{action: Allow, protocol: TCP}]
---
apiVersion: projectcalico.org/v3
kind: Tier
metadata: {name: watch}
spec: {order: 5, defaultAction: Pass}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: watch-z}
spec:
  tier: watch
  namespaceSelector: ns == 'z'
  types: [Ingress, Egress]
  ingress: [{action: Log}]
  egress: [{action: Log}]
