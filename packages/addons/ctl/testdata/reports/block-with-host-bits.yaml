# cilium/cilium#19601
# An ipBlock with host bits matches its whole prefix, including pods. An except entry can exclude a pod.
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: x, labels: { pod: a } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.224.4.221, podIPs: [{ ip: 10.224.4.221 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: b, namespace: x, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.224.6.10, podIPs: [{ ip: 10.224.6.10 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: c, namespace: x, labels: {} }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.224.5.165, podIPs: [{ ip: 10.224.5.165 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: egress-by-cidr, namespace: x }
spec:
  podSelector: { matchLabels: { pod: a } }
  policyTypes: [Egress]
  egress:
    - to: [{ ipBlock: { cidr: 10.224.4.221/4, except: [10.224.6.10/32] } }]
    - ports: [{ port: 53, protocol: UDP }]
