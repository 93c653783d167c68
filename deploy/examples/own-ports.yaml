# Restricts access to Bulrush's host ports. See "Ports" in deploy/README.md.

# List the nodes' networks here.
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata:
  name: bulrush-nodes
  labels:
    bulrush.io/role: node
spec:
  nets: []
---
# And here those of Prometheus, or whoever else reads metrics.
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata:
  name: bulrush-monitoring
  labels:
    bulrush.io/role: monitoring
spec:
  nets: []
---
# A tier of its own, which passes on whatever it does not decide: nothing but our own ports changes.
apiVersion: projectcalico.org/v3
kind: Tier
metadata:
  name: bulrush
spec:
  order: 10
  defaultAction: Pass
---
# Typha's port is among the failsafe ports by default, which no policy closes: take tcp:5473 out of
# FailsafeInboundHostPorts for this to decide on it.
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
    # Sync: agents, and Typhas that ask one another.
    - action: Allow
      protocol: TCP
      source:
        selector: bulrush.io/role == 'node'
      destination:
        ports:
          - 5473
    # Metrics of Typha and of the agent.
    - action: Allow
      protocol: TCP
      source:
        selector: bulrush.io/role == 'monitoring'
      destination:
        ports:
          - 9093
          - 9091
    # Health and the admin API are for the host itself, by the loopback device, which policy does not see.
    - action: Deny
      protocol: TCP
      destination:
        ports:
          - 5473
          - 9091
          - 9093
          - 9097:9099
