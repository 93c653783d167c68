apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata:
  name: platform.no-mysql
spec:
  tier: platform
  selector: has(app)
  ingress:
    - action: Deny
      protocol: TCP
      destination:
        ports:
          - 3306
  types:
    - Ingress
