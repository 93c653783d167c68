# Without a policy, the namespace's profile allows all traffic, and a missing profile denies it
#
# Both pods in "ghost" reference the profile kns.ghost, which is missing because the Namespace does not exist.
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
---
apiVersion: v1
kind: Pod
metadata:
  name: helped
  namespace: ghost
  labels: {pod: helped}
spec:
  nodeName: host-b
  serviceAccountName: web
  containers:
    - name: main
      ports: [{name: http, containerPort: 80, protocol: TCP}]
status:
  phase: Running
  podIPs: [{ip: 10.65.9.11}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: help}
spec:
  selector: pod == 'helped'
  types: [Ingress, Egress]
  ingress: [{action: Allow}]
  egress: [{action: Allow}]
