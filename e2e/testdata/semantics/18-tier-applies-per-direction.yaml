# A tier's default action applies only if the tier has a policy for the endpoint and direction
apiVersion: projectcalico.org/v3
kind: Tier
metadata: {name: strict}
spec: {order: 10, defaultAction: Deny}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: into-a}
spec:
  tier: strict
  selector: projectcalico.org/namespace == 'x' && pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: app == 'web'}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: out-of-b}
spec:
  tier: strict
  selector: projectcalico.org/namespace == 'x' && pod == 'b'
  types: [Egress]
  egress:
    - action: Allow
      destination: {selector: app == 'db'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: allow-all, namespace: x}
spec:
  order: 1
  types: [Ingress, Egress]
  ingress: [{action: Allow}]
  egress: [{action: Allow}]
