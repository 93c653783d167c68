apiVersion: projectcalico.org/v3
kind: HostEndpoint
metadata:
  name: web-1-eth0
  labels:
    app: storefront
  annotations:
    bulrush.io/applied-keys: labels/app
spec:
  node: web-1
  interfaceName: eth0
  expectedIPs:
    - 10.9.0.11
