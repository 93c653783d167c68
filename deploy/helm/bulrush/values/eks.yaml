# Amazon EKS with the AWS VPC CNI, whose network policy feature must be off. See docs/how-to/kubernetes.md#eks.
agent:
  interfacePrefix: eni
  # The VPC CNI owns the routes.
  policyOnly: true
  # Fargate runs no DaemonSets, and Auto Mode nodes have their own policy enforcement.
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms:
          - matchExpressions:
              - {key: eks.amazonaws.com/compute-type, operator: NotIn, values: [fargate, auto]}
