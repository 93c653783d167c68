# Runs Typha, the manager and the hooks only on the nodes that you have labeled. A node that runs one of them has its
# credentials. See docs/how-to/kubernetes.md#hardened-profile.
typha:
  nodeSelector:
    # The NodeRestriction admission plugin keeps a kubelet from setting a label with this prefix.
    node-restriction.kubernetes.io/bulrush: trusted
