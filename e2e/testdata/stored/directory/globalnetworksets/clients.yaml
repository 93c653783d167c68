apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata:
  name: clients
  labels:
    trusted: "true"
  annotations:
    bulrush.io/applied-keys: labels/trusted
spec:
  nets:
    - 10.9.0.0/29
    - 2001:db8::/64
