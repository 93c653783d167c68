apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: { name: good, namespace: shop }
spec: { selector: has(x), ingress: [{ action: Allow }] }
