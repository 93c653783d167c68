# Tiers are evaluated in ascending order; Allow and Deny are final, Pass continues, and no match denies
#
# The resources are listed in reverse evaluation order.
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: allow-all, namespace: x}
spec:
  order: 1
  types: [Ingress]
  ingress: [{action: Allow}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: web-may}
spec:
  tier: platform
  order: 10
  selector: projectcalico.org/namespace == 'x'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: app == 'web'}
---
apiVersion: projectcalico.org/v3
kind: Tier
metadata: {name: platform}
spec: {order: 200, defaultAction: Deny}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: nothing-from-z}
spec:
  tier: security
  order: 9000
  selector: projectcalico.org/namespace == 'x'
  types: [Ingress]
  ingress:
    - action: Deny
      source: {namespaceSelector: ns == 'z'}
    - action: Pass
---
apiVersion: projectcalico.org/v3
kind: Tier
metadata: {name: security}
spec: {order: 100, defaultAction: Deny}
