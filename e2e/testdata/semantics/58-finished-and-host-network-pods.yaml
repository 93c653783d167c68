# Selectors do not match finished, host-network or unscheduled pods
#
# x/done has finished, and the running pod z/b reuses its address.
apiVersion: v1
kind: Pod
metadata:
  name: done
  namespace: x
  labels: {pod: done, app: batch}
spec:
  nodeName: host-a
  serviceAccountName: web
  restartPolicy: Never
  containers: [{name: main}]
status:
  phase: Succeeded
  podIPs: [{ip: 10.65.3.11}]
---
apiVersion: v1
kind: Pod
metadata:
  name: failed
  namespace: x
  labels: {pod: failed, app: batch}
spec:
  nodeName: host-b
  serviceAccountName: web
  restartPolicy: Never
  containers: [{name: main}]
status:
  phase: Failed
  podIPs: [{ip: 10.65.1.10}]
---
apiVersion: v1
kind: Pod
metadata:
  name: on-the-host
  namespace: x
  labels: {pod: on-the-host, app: batch}
spec:
  nodeName: host-a
  hostNetwork: true
  serviceAccountName: web
  containers: [{name: main}]
status:
  phase: Running
  podIPs: [{ip: 192.0.2.1}]
---
apiVersion: v1
kind: Pod
metadata:
  name: nowhere
  namespace: x
  labels: {pod: nowhere, app: batch}
spec:
  serviceAccountName: web
  containers: [{name: main}]
status:
  phase: Pending
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: batch-may}
spec:
  selector: projectcalico.org/namespace == 'y' && pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: "app in {'batch', 'api'}"}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: batch-may-not}
spec:
  selector: projectcalico.org/namespace == 'y' && pod == 'b'
  types: [Ingress]
  ingress:
    - action: Deny
      source: {selector: app == 'batch'}
    - action: Allow
      source: {selector: "app in {'monitor', 'web'}"}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: isolate-batch}
spec:
  selector: app == 'batch'
  types: [Ingress, Egress]
