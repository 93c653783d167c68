# Pass in the last tier skips its remaining policies and continues with the profiles
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: web-by-profile}
spec:
  order: 10
  selector: projectcalico.org/namespace == 'x' || pod == 'lone'
  types: [Ingress]
  ingress:
    - action: Pass
      source: {selector: app == 'web'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: deny-all, namespace: x}
spec:
  order: 20
  types: [Ingress]
  ingress: [{action: Deny}]
---
# The profile of this pod's namespace does not exist.
apiVersion: v1
kind: Pod
metadata:
  name: lone
  namespace: ghost
  labels: {pod: lone}
spec:
  nodeName: host-a
  serviceAccountName: web
  containers:
    - name: main
      ports: [{name: http, containerPort: 80, protocol: TCP}]
status:
  phase: Running
  podIPs: [{ip: 10.65.9.10}]
