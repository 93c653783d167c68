# A destination service matches the addresses, protocols and ports in its EndpointSlices, regardless of readiness
apiVersion: v1
kind: Service
metadata: {name: shop, namespace: "y"}
spec:
  selector: {app: web}
  ports: [{name: web, port: 8888, targetPort: 80}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: shop-abcde
  namespace: "y"
  labels: {kubernetes.io/service-name: shop}
addressType: IPv4
endpoints:
  - addresses: [10.65.2.10]
    conditions: {ready: true}
  - addresses: [10.65.2.11]
    conditions: {ready: false}
ports:
  - {name: web, port: 80}
  - {name: metrics, port: 81, protocol: UDP}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: shop-fghij
  namespace: "y"
  labels: {kubernetes.io/service-name: shop}
addressType: IPv6
endpoints:
  - addresses: ["fd65::2:10"]
ports:
  - {name: web, port: 80, protocol: TCP}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: shop-klmno
  namespace: z
  labels: {kubernetes.io/service-name: shop}
addressType: IPv4
endpoints:
  - addresses: [10.65.3.11]
ports:
  - {name: web, port: 81, protocol: TCP}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: to-the-shop, namespace: x}
spec:
  selector: pod == 'a'
  types: [Egress]
  egress:
    - action: Allow
      destination: {services: {name: shop, namespace: "y"}}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: to-the-shop-over-udp}
spec:
  selector: projectcalico.org/namespace == 'x' && pod == 'b'
  types: [Egress]
  egress:
    - action: Allow
      protocol: UDP
      destination: {services: {name: shop, namespace: "y"}}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: to-the-own-shop, namespace: z}
spec:
  selector: pod == 'a'
  types: [Egress]
  egress:
    - action: Allow
      destination: {services: {name: shop}}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: to-no-shop, namespace: z}
spec:
  selector: pod == 'c'
  types: [Egress]
  egress:
    - action: Allow
      destination: {services: {name: not-there, namespace: "y"}}
