# Only the web pods may reach the database.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: db-only-from-web, namespace: shop }
spec:
  podSelector: { matchLabels: { app: db } }
  ingress:
    - from: [{ podSelector: { matchLabels: { app: web } } }]
      ports: [{ port: 5432 }]
---
# Deny all access to the cloud metadata service.
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: { name: no-metadata }
spec:
  order: 10
  selector: all()
  types: [Egress]
  egress:
    - action: Deny
      destination: { nets: [169.254.169.254/32] }
    - action: Allow
