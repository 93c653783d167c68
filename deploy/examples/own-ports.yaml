# Restricts access to Bulrush's host ports. See docs/reference/rbac.md#host-ports.

# List the CIDRs of the nodes here, and of the API servers if they run elsewhere.
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata:
  name: bulrush-nodes
  labels:
    bulrush.io/role: node
spec:
  nets: []
---
# List the CIDRs of Prometheus and any other metrics scrapers here.
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata:
  name: bulrush-monitoring
  labels:
    bulrush.io/role: monitoring
spec:
  nets: []
---
# This tier passes unmatched traffic to the next tier, so it affects only Bulrush's ports.
apiVersion: projectcalico.org/v3
kind: Tier
metadata:
  name: bulrush
spec:
  order: 10
  defaultAction: Pass
---
# The sync and upload ports are failsafe ports by default, so policy cannot block them. Remove tcp:5473 and tcp:5474
# from FailsafeInboundHostPorts to let this policy restrict them.
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata:
  name: bulrush.own-ports
spec:
  tier: bulrush
  order: 1
  selector: bulrush.io/own-ports == 'protected'
  types:
    - Ingress
  ingress:
    # Allow nodes to reach the sync and upload ports, and API servers to reach the webhooks.
    - action: Allow
      protocol: TCP
      source:
        selector: bulrush.io/role == 'node'
      destination:
        ports:
          - 5473:5476
    # Allow scrapers to reach the metrics ports of Typha, the manager, the agent and bulrush-bgp.
    - action: Allow
      protocol: TCP
      source:
        selector: bulrush.io/role == 'monitoring'
      destination:
        ports:
          - 9093
          - 9091
          - 9088
          - 9085
    # Deny all other access. Health checks and the admin API use loopback, where policy does not apply.
    - action: Deny
      protocol: TCP
      destination:
        ports:
          - 5473:5476
          - 9085:9089
          - 9091
          - 9093
          - 9097:9099
