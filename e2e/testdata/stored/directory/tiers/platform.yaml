apiVersion: projectcalico.org/v3
kind: Tier
metadata:
  name: platform
spec:
  order: 10.5
  defaultAction: Pass
