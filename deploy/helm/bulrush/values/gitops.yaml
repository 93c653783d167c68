# Argo CD and Flux. See docs/how-to/kubernetes.md#deploy-with-argo-cd-or-flux.
manager:
  # Argo CD cannot see whether the cluster has a default StorageClass. If it has none, set className or "type: node".
  storage:
    type: volume
