# projectcalico/calico#7148, projectcalico/libcalico-go#1476
# A Service match covers its backends, on their ports and in its namespace. Invalid addresses are ignored.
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
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c, ports: [{ name: web, containerPort: 8080 }] }] }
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
metadata: { name: a, namespace: "y", labels: { app: a } }
spec: { nodeName: n1, serviceAccountName: default, containers: [{ name: c }] }
status: { phase: Running, podIP: 10.0.0.3, podIPs: [{ ip: 10.0.0.3 }] }
---
apiVersion: v1
kind: Service
metadata: { name: svc, namespace: x }
spec: { clusterIP: 10.96.0.7, clusterIPs: [10.96.0.7], selector: { app: a }, ports: [{ port: 80, targetPort: web }] }
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: { name: svc-1, namespace: x, labels: { kubernetes.io/service-name: svc } }
addressType: IPv4
endpoints: [{ addresses: [10.0.0.1], conditions: { ready: false, serving: true, terminating: true } }]
ports: [{ port: 8080, protocol: TCP }]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: { name: svc-1, namespace: "y", labels: { kubernetes.io/service-name: svc } }
addressType: IPv4
endpoints: [{ addresses: [10.0.0.3] }]
ports: [{ port: 8080, protocol: TCP }]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: { name: svc-names, namespace: x, labels: { kubernetes.io/service-name: svc } }
addressType: FQDN
endpoints: [{ addresses: [example.com] }]
ports: [{ port: 8080, protocol: TCP }]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: { name: svc-no-port, namespace: x, labels: { kubernetes.io/service-name: svc } }
addressType: IPv4
endpoints: [{ addresses: [10.0.0.99] }]
ports: [{ port: null, protocol: TCP }]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: { name: to-service, namespace: x }
spec:
  selector: app == 'b'
  types: [Egress]
  egress: [{ action: Allow, destination: { services: { name: svc } } }]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: { name: from-service, namespace: x }
spec:
  selector: app == 'b'
  types: [Ingress]
  ingress: [{ action: Allow, source: { services: { name: svc } } }]
