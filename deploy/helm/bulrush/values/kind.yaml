# kind with "disableDefaultCNI: true". Bulrush replaces kindnet, which always enforces policy itself.
# See docs/how-to/kubernetes.md#kind.
networking:
  enabled: true
