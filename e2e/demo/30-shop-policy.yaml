# The shop team's policies, all in the "default" tier.
#
# Deny ingress to the shop's pods unless another policy allows it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: default-deny, namespace: shop }
spec:
  podSelector: {}
  policyTypes: [Ingress]
---
# Allow traffic from any source to the web frontend.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: web-is-public, namespace: shop }
spec:
  podSelector: { matchLabels: { app: web } }
  ingress:
    - ports: [{ port: http }]
---
# Allow the web frontend to reach the API on its named port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: web-to-api, namespace: shop }
spec:
  podSelector: { matchLabels: { app: api } }
  ingress:
    - from: [{ podSelector: { matchLabels: { app: web } } }]
      ports: [{ port: rest }]
---
# A Calico policy that allows only service accounts with the role "backend" to reach the database.
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: { name: backend-to-db, namespace: shop }
spec:
  order: 100
  selector: app == 'db'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      source: { serviceAccounts: { selector: role == 'backend' } }
      destination: { ports: [sql] }
