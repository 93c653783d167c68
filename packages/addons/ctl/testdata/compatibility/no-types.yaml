# Written straight to the CRD, so nothing fills in spec.types. Felix denies all egress of the pods in x.
apiVersion: crd.projectcalico.org/v1
kind: GlobalNetworkPolicy
metadata: { name: no-types }
spec:
  selector: projectcalico.org/namespace == 'x'
  ingress: [{ action: Allow }]
