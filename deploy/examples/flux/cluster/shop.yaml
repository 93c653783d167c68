apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: { name: shop, namespace: flux-system }
spec:
  interval: 1h
  prune: true
  sourceRef: { kind: GitRepository, name: flux-system }
  path: ./shop
  targetNamespace: staging
  postBuild:
    substitute: { OFFICE_CIDR: 192.0.2.0/24 }
