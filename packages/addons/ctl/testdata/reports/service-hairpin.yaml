# antrea-io/antrea#5681
# An isolated pod can still reach itself through its own Service (hairpin traffic).
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: {} }
---
apiVersion: v1
kind: Pod
metadata: { name: web, namespace: x, labels: { app: web } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.224.4.2, podIPs: [{ ip: 10.224.4.2 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: other, namespace: x, labels: {} }
spec: { nodeName: n2, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.224.5.3, podIPs: [{ ip: 10.224.5.3 }] }
---
apiVersion: v1
kind: Service
metadata: { name: web, namespace: x }
spec: { clusterIP: 10.96.0.10, clusterIPs: [10.96.0.10], selector: { app: web }, ports: [{ port: 80, targetPort: 8080, protocol: TCP }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: default-deny, namespace: x }
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
