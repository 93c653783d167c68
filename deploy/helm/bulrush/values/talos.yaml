# Talos Linux with its default flannel. See docs/how-to/kubernetes.md#talos.
cni:
  confDir: /etc/cni/net.d
  binDir: /opt/cni/bin
