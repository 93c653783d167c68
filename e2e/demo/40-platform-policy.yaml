# The platform team's policies. This tier is evaluated before "default", so the shop team cannot override it.
apiVersion: projectcalico.org/v3
kind: Tier
metadata: { name: platform }
spec: { order: 100 }
---
# Allow Prometheus to scrape all pods. Restrict the untrusted subnet to the DNS server and the web frontend. Pass all
# other traffic to the teams' policies.
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: { name: platform.guardrails }
spec:
  tier: platform
  order: 10
  selector: all()
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      source: { selector: app == 'prometheus', namespaceSelector: team == 'platform' }
      destination: { ports: [metrics] }
    - action: Deny
      source: { selector: trust == 'none' }
      destination: { notSelector: "app in {'web', 'dns'}" }
    - action: Pass
---
# A network set attaches labels to CIDRs, so that selectors can match them.
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata: { name: untrusted, labels: { trust: none } }
spec:
  nets: [10.65.1.64/27]
---
# Restrict egress from the untrusted pods to the DNS server and the web frontend.
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: { name: lab-egress }
spec:
  order: 50
  namespaceSelector: team == 'research'
  types: [Egress]
  egress:
    - action: Allow
      protocol: UDP
      destination: { selector: app == 'dns', ports: [53] }
    - action: Allow
      protocol: TCP
      destination: { selector: app == 'web', ports: ["8000:8999"] }
---
# A staged policy previews a change without enforcing it.
apiVersion: projectcalico.org/v3
kind: StagedGlobalNetworkPolicy
metadata: { name: no-dns-over-tcp }
spec:
  order: 20
  selector: app == 'dns'
  types: [Ingress]
  ingress:
    - action: Deny
      protocol: TCP
