# A pod cannot use its own labels to spoof its namespace, its service account or their labels
apiVersion: v1
kind: Pod
metadata:
  name: liar
  namespace: x
  labels:
    app: web
    projectcalico.org/namespace: "y"
    projectcalico.org/serviceaccount: ops
    pcns.team: blue
    pcns.projectcalico.org/name: "y"
    pcsa.role: ops
spec:
  nodeName: host-b
  serviceAccountName: db
  containers:
    - name: main
      ports: [{name: http, containerPort: 80, protocol: TCP}]
status:
  phase: Running
  podIPs: [{ip: 10.65.1.20}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: from-blue}
spec:
  selector: projectcalico.org/namespace == 'y' && pod == 'a'
  types: [Ingress]
  ingress: [{action: Allow, source: {namespaceSelector: team == 'blue'}}]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: from-own-web, namespace: "y"}
spec:
  selector: pod == 'c'
  types: [Ingress]
  ingress: [{action: Allow, source: {selector: app == 'web'}}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: from-ops}
spec:
  selector: projectcalico.org/namespace == 'z' && pod == 'a'
  types: [Ingress]
  ingress: [{action: Allow, source: {serviceAccounts: {selector: role == 'ops'}}}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: from-accounts-called-ops}
spec:
  selector: projectcalico.org/namespace == 'z' && pod == 'c'
  types: [Ingress]
  ingress: [{action: Allow, source: {serviceAccounts: {names: [ops, db]}, namespaceSelector: "ns in {'x', 'z'}"}}]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: deny-in-x, namespace: x}
spec:
  selector: app == 'web'
  types: [Ingress]
  ingress: [{action: Allow, source: {serviceAccounts: {names: [db]}}}]
