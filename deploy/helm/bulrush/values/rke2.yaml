# RKE2 with "cni: flannel". See docs/how-to/kubernetes.md#rke2.
cni:
  confDir: /etc/cni/net.d
  binDir: /opt/cni/bin
