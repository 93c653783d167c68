# GKE Standard without Dataplane V2 and without network policy enforcement. See docs/how-to/kubernetes.md#gke.
cni:
  binDir: /home/kubernetes/bin
