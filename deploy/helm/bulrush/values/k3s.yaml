# k3s with its embedded flannel. Start the servers with --disable-network-policy. See docs/how-to/kubernetes.md#k3s.
cni:
  confDir: /var/lib/rancher/k3s/agent/etc/cni/net.d
  binDir: /var/lib/rancher/k3s/data/cni
