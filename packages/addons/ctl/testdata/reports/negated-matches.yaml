# projectcalico/calico#438, projectcalico/calico#341
# "not in" matches endpoints without the label but no external addresses. notSelector matches all unselected addresses.
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: bare, namespace: x, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.1, podIPs: [{ ip: 10.0.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: mine, namespace: x, labels: { tenant: t1 } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.2, podIPs: [{ ip: 10.0.0.2 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: theirs, namespace: x, labels: { tenant: t2 } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.3, podIPs: [{ ip: 10.0.0.3 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: one, namespace: x, labels: { role: one, tenant: t1 } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.4, podIPs: [{ ip: 10.0.0.4 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: two, namespace: x, labels: { role: two, tenant: t1 } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.5, podIPs: [{ ip: 10.0.0.5 }] }
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: { name: not-in }
spec:
  selector: role == 'one'
  types: [Ingress]
  ingress:
    - { action: Deny, source: { selector: "tenant not in {'t1', 't3'}" } }
    - { action: Allow }
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: { name: not-selector }
spec:
  selector: role == 'two'
  types: [Ingress]
  ingress:
    - { action: Deny, source: { notSelector: "tenant == 't1'" } }
    - { action: Allow }
