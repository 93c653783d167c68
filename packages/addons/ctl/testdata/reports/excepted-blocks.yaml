# antrea-io/antrea#71, ovn-org/ovn-kubernetes#845, kubernetes/kubernetes#83191, kubeovn/kube-ovn#3193, kubernetes/kubernetes#96341
# An except entry affects only its own ipBlock. Other blocks, rules and policies can still allow the addresses.
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: {} }
---
apiVersion: v1
kind: Namespace
metadata: { name: "y", labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: x, labels: { app: a } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.1, podIPs: [{ ip: 10.0.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: b, namespace: x, labels: { app: b } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.2, podIPs: [{ ip: 10.0.0.2 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: c, namespace: x, labels: { app: c } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.3, podIPs: [{ ip: 10.0.0.3 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: "y", labels: { app: a } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.9.1, podIPs: [{ ip: 10.0.9.1 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: all-but, namespace: x }
spec:
  podSelector: { matchLabels: { app: a } }
  ingress:
    - from: [{ ipBlock: { cidr: 10.0.0.0/8, except: [10.0.1.0/24] } }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: all, namespace: x }
spec:
  podSelector: { matchLabels: { app: a, both: "yes" } }
  ingress:
    - from: [{ ipBlock: { cidr: 10.0.0.0/8 } }]
---
apiVersion: v1
kind: Pod
metadata: { name: both, namespace: x, labels: { app: a, both: "yes" } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.4, podIPs: [{ ip: 10.0.0.4 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: two-hosts, namespace: x }
spec:
  podSelector: { matchLabels: { app: b } }
  policyTypes: [Egress]
  egress:
    - to: [{ ipBlock: { cidr: 10.3.3.3/32 } }]
    - to: [{ ipBlock: { cidr: 10.4.4.4/32 } }]
    - to: [{ ipBlock: { cidr: 0.0.0.0/0, except: [10.0.0.0/8] } }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: pods-or-outside, namespace: x }
spec:
  podSelector: { matchLabels: { app: c } }
  policyTypes: [Egress]
  egress:
    - to: [{ podSelector: {} }, { ipBlock: { cidr: 0.0.0.0/0, except: [10.0.0.0/8] } }]
