# A source service matches the addresses in its EndpointSlices on any port
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: clients-1
  namespace: x
  labels: {kubernetes.io/service-name: clients}
addressType: IPv4
endpoints:
  - addresses: [10.65.1.10]
ports:
  - {name: odd, port: 9999, protocol: TCP}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: clients-2
  namespace: x
  labels: {kubernetes.io/service-name: clients}
addressType: IPv4
endpoints:
  - addresses: [10.65.1.10]
  - addresses: [10.65.1.12]
    conditions: {ready: false, terminating: true}
ports: []
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: clients-orphan
  namespace: x
  labels: {app: clients}
addressType: IPv4
endpoints:
  - addresses: [10.65.1.11]
ports: []
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: from-clients, namespace: "y"}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {services: {name: clients, namespace: x}}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: tcp-from-clients, namespace: x}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      source: {services: {name: clients}}
