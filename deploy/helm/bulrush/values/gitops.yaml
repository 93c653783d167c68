# Argo CD and Flux. See docs/how-to/gitops.md.
typha:
  # Argo CD cannot count the nodes, and Flux counts them only when the release changes.
  autoscaler:
    enabled: true
manager:
  # Argo CD cannot see whether the cluster has a default StorageClass. If it has none, set className or "type: ephemeral".
  storage:
    type: volume
