# Tiers of equal order are sorted by name, and a tier without an order follows the default tier
apiVersion: projectcalico.org/v3
kind: Tier
metadata: {name: zeta}
spec: {defaultAction: Deny}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: zeta-sorts}
spec:
  tier: zeta
  order: 1
  selector: projectcalico.org/namespace == 'x'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      source: {selector: app == 'api'}
      destination: {ports: [81]}
    - action: Deny
---
apiVersion: projectcalico.org/v3
kind: Tier
metadata: {name: beta}
spec: {order: 50, defaultAction: Pass}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: beta-sorts}
spec:
  tier: beta
  order: 1
  selector: projectcalico.org/namespace == 'x'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: app == 'db'}
    - action: Deny
      source: {selector: app == 'web'}
---
apiVersion: projectcalico.org/v3
kind: Tier
metadata: {name: alpha}
spec: {order: 50, defaultAction: Pass}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: alpha-denies-y-db}
spec:
  tier: alpha
  order: 2
  selector: projectcalico.org/namespace == 'x'
  types: [Ingress]
  ingress:
    - action: Deny
      source: {selector: app == 'db', namespaceSelector: ns == 'y'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: port-80-or-pass, namespace: x}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      destination: {ports: [80]}
    - action: Pass
