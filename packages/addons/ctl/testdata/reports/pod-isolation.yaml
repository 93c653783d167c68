# antrea-io/antrea#574, antrea-io/antrea#381, projectcalico/calico#5102, projectcalico/calico#4667
# A policy type without rules isolates only the selected pods. all() includes the namespace's network sets.
# Host-network pods are not workload endpoints.
apiVersion: v1
kind: Namespace
metadata: { name: x, labels: { team: x } }
---
apiVersion: v1
kind: Namespace
metadata: { name: "y", labels: { team: "y" } }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: x, labels: { app: web } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.1, podIPs: [{ ip: 10.0.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: b, namespace: x, labels: { app: web } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.2, podIPs: [{ ip: 10.0.0.2 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: other, namespace: x, labels: { app: other } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.3, podIPs: [{ ip: 10.0.0.3 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: agent, namespace: x, labels: { app: agent } }
spec: { nodeName: n1, serviceAccountName: default, hostNetwork: true, containers: [{ name: c }] }
status: { phase: Running, podIP: 192.168.0.1, podIPs: [{ ip: 192.168.0.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: a, namespace: "y", labels: { app: a } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.9.1, podIPs: [{ ip: 10.0.9.1 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: b, namespace: "y", labels: { app: b } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.9.2, podIPs: [{ ip: 10.0.9.2 }] }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: no-egress, namespace: x }
spec:
  podSelector: { matchLabels: { app: web } }
  policyTypes: [Egress]
---
apiVersion: projectcalico.org/v3
kind: NetworkSet
metadata: { name: partners, namespace: x }
spec:
  nets: [203.0.113.0/24]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: { name: from-x, namespace: "y" }
spec:
  selector: app == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: { selector: all(), namespaceSelector: team == 'x' }
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: { name: from-agent, namespace: "y" }
spec:
  selector: app == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      source: { selector: app == 'agent', namespaceSelector: team == 'x' }
