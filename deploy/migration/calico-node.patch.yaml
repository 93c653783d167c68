# Strategic merge patch for Calico's DaemonSet calico-node. It keeps Felix off the nodes that are labeled for Bulrush.
# It replaces any required affinity terms that the DaemonSet already has.
spec:
  template:
    spec:
      # Without a grace period, a pod's replacement starts while the pod is still shutting down. The old pod can then
      # set the condition NetworkUnavailable after the new one has cleared it, which leaves the node unschedulable.
      terminationGracePeriodSeconds: 5
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: bulrush.io/agent, operator: NotIn, values: [enabled]}
        # The other pods' anti-affinity already keeps Felix away from them. Without this term of its own, however, the
        # scheduler takes up to five minutes to notice that they are gone.
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              namespaceSelector: {}
              labelSelector:
                matchExpressions:
                  - {key: k8s-app, operator: In, values: [bulrush-agent, calico-node-no-felix]}
