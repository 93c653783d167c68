# Drops packets that arrive at a node from outside its tunnels with a pod's source address.
# See docs/reference/tunnel-endpoints.md#spoofed-sources.
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata:
  name: spoofed-pod-sources
spec:
  selector: bulrush.io/uplink == 'true'
  preDNAT: true
  applyOnForward: true
  types:
    - Ingress
  # List the cluster's pod CIDRs here, one rule per IP family.
  ingress:
    - action: Deny
      source:
        nets:
          - 10.244.0.0/16
    - action: Deny
      source:
        nets:
          - fd00:244::/56
---
# Create one for each node. The profile allows the node's other traffic.
apiVersion: projectcalico.org/v3
kind: HostEndpoint
metadata:
  name: node-1-uplink
  labels:
    bulrush.io/uplink: "true"
spec:
  node: node-1
  interfaceName: eth0
  profiles:
    - projectcalico-default-allow
