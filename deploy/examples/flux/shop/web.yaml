apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec: { containers: [{ name: web, image: example.com/web }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: office-only }
spec:
  podSelector: {}
  ingress:
    - from:
        - ipBlock:
            cidr: ${OFFICE_CIDR}
