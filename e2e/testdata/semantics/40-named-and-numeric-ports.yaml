# Named and numeric ports in a list are ORed, and a name that the pod does not declare matches nothing
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: http-or-81, namespace: "y"}
spec:
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      destination: {ports: [http, 81]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: never-or-range, namespace: x}
spec:
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      destination: {ports: [no-such-name, "8000:8999"]}
