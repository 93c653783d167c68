# Strategic merge patch that turns a copy of Calico's DaemonSet calico-node into one without Felix, for the nodes that
# are labeled for Bulrush. The copy still provides the CNI plugin, its token, tunnel addresses and BGP.
metadata:
  name: calico-node-no-felix
  labels: {k8s-app: calico-node-no-felix}
  annotations: null
  creationTimestamp: null
  generation: null
  managedFields: null
  ownerReferences: null
  resourceVersion: null
  uid: null
status: null
spec:
  selector:
    matchLabels: {k8s-app: calico-node-no-felix}
  template:
    metadata:
      labels: {k8s-app: calico-node-no-felix}
    spec:
      nodeSelector: {bulrush.io/agent: enabled}
      # See calico-node.patch.yaml.
      terminationGracePeriodSeconds: 5
      affinity:
        # Removes the term that calico-node.patch.yaml adds. Restore any terms of your own here.
        nodeAffinity: null
        # The scheduler starts only one of the two calico-node pods on a node at a time.
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {k8s-app: calico-node}
      containers:
        - name: calico-node
          env:
            - {name: CALICO_DISABLE_FELIX, value: "true"}
          # The agent answers calico-node's checks of Felix. That suits the readiness probe, but with the liveness
          # probe, an agent that is down would restart the BGP daemon.
          livenessProbe: null
