apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata:
  name: storefront
spec:
  selector: app == 'storefront'
  types:
    - Ingress
    - Egress
  ingress:
    - action: Allow
      protocol: TCP
      source:
        selector: trusted == 'true'
      destination:
        ports:
          - 80:81
  egress:
    - action: Allow
  tier: default
