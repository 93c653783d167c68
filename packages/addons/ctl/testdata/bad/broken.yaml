apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: { name: bad-selector, namespace: shop }
spec:
  selector: app == 'web' &
  ingress: [{ action: Allow }]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata: { name: bad-net }
spec: { nets: [10.0.0.0/33] }
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: { name: good, namespace: shop }
spec: { selector: all(), ingress: [{ action: Allow }] }
