# Port ranges are inclusive, and a port list may be longer than a single kernel match allows
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: range, namespace: "y"}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      destination: {ports: ["8000:8999"]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: long-list, namespace: x}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: UDP
      destination:
        ports: [1001, 1003, 1005, 1007, 1009, 1011, "1013:1014", "1016:1017", 1019, 1021, 1023, 1025, 1027, 1029, 1031, 1033, "70:80"]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: long-list-of-what-not, namespace: x}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      destination:
        notPorts: [1001, 1003, 1005, 1007, 1009, 1011, "1013:1014", "1016:1017", 1019, 1021, 1023, 1025, 1027, 1029, 1031, 1033, "70:80"]
