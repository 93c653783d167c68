# notPorts overrides ports, accepts port names, and on its own matches all other ports of the protocol
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: range-without-one, namespace: x}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      destination: {ports: ["80:81"], notPorts: [81]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: all-but-some, namespace: "y"}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      destination: {notPorts: [80, "8000:8999"]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: all-but-http, namespace: "y"}
spec:
  selector: pod != 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      destination: {notPorts: [http]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: name-without-its-number, namespace: z}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      destination: {ports: [http, admin], notPorts: [80]}
