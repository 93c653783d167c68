# Denies all incoming connections to the pods in one namespace. Used by docs/tutorials/getting-started.md.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: deny-ingress
  namespace: bulrush-demo
spec:
  podSelector: {}
  policyTypes: [Ingress]
