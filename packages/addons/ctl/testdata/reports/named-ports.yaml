# cilium/cilium#30003, projectcalico/calico#8881, np-guard/netpol-analyzer#405, antrea-io/antrea#343, Azure/azure-container-networking#733
# A named port matches every container port with that name and the rule's protocol, for any kind of peer.
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: x, labels: { metrics: a } }
spec:
  nodeName: n1
  initContainers:
    - { name: side, restartPolicy: Always, ports: [{ name: metrics, containerPort: 9003 }] }
  containers:
    - { name: one, ports: [{ name: metrics, containerPort: 9001 }] }
    - name: two
      ports:
        - { name: metrics, containerPort: 9002 }
        - { name: dns, containerPort: 53, protocol: UDP }
        - { name: dns, containerPort: 5353, protocol: TCP }
status: { phase: Running, podIP: 10.0.0.1 }
---
apiVersion: v1
kind: Pod
metadata: { name: b, namespace: x, labels: { app: b } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.2, podIPs: [{ ip: 10.0.0.2 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: host, namespace: x }
spec: { nodeName: n1, hostNetwork: true, containers: [{ name: c, ports: [{ name: metrics, containerPort: 9001 }] }] }
status: { phase: Running, podIP: 192.168.0.1 }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: by-name, namespace: x }
spec:
  podSelector: { matchExpressions: [{ key: metrics, operator: Exists }] }
  ingress:
    - ports: [{ port: metrics }, { port: dns, protocol: UDP }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: out-by-name, namespace: x }
spec:
  podSelector: { matchLabels: { app: b } }
  policyTypes: [Egress]
  egress:
    - ports: [{ port: metrics }, { port: dns, protocol: UDP }]
