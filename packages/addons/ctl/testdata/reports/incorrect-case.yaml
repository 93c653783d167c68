# projectcalico/calico#2797
# Actions and types with incorrect case, which bypassed Calico's API validation, are still enforced.
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: x, labels: { run: webserver } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.1, podIPs: [{ ip: 10.0.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: b, namespace: x, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.2, podIPs: [{ ip: 10.0.0.2 }] }
---
apiVersion: crd.projectcalico.org/v1
kind: GlobalNetworkPolicy
metadata: { name: drop }
spec:
  selector: run == 'webserver'
  types: [ingress]
  ingress:
    - { action: allow, protocol: tcp, destination: { ports: [443] } }
    - { action: deny }
