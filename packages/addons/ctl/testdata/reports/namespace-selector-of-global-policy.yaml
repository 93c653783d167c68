# projectcalico/calico#4092
# A global policy can select both its endpoints and its peers by namespace.
apiVersion: v1
kind: Namespace
metadata: { name: gloo-system, labels: { appGroup: system } }
---
apiVersion: v1
kind: Namespace
metadata: { name: kube-system, labels: { appGroup: system } }
---
apiVersion: v1
kind: Namespace
metadata: { name: other, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: g, namespace: gloo-system, labels: { appEnv: core } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.1, podIPs: [{ ip: 10.0.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: k, namespace: kube-system, labels: { appEnv: core } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.2, podIPs: [{ ip: 10.0.0.2 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: "n", namespace: kube-system, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.3, podIPs: [{ ip: 10.0.0.3 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: o, namespace: other, labels: { appEnv: core } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.4, podIPs: [{ ip: 10.0.0.4 }] }
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: { name: allow-core-system }
spec:
  order: 80
  namespaceSelector: appGroup in {'system'}
  selector: appEnv in {'core'}
  types: [Ingress]
  ingress:
    - action: Allow
      source: { selector: "appEnv in {'core'}", namespaceSelector: "appGroup in {'system'}" }
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: { name: default-deny }
spec:
  order: 100
  selector: all()
  types: [Ingress, Egress]
  ingress: [{ action: Deny, source: {}, destination: {} }]
  egress: [{ action: Allow, source: {}, destination: {} }]
