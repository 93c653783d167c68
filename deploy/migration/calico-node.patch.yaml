# Strategic merge patch for Calico's DaemonSet calico-node. It keeps Felix off the nodes that are labeled for Bulrush.
# It replaces any required node affinity that the DaemonSet already has.
spec:
  template:
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: bulrush.io/agent, operator: NotIn, values: [enabled]}
