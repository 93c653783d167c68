# Source ports match by number, range, negation or a name that the source pod declares
#
# "x/a:4000" in the flows is a connection that starts from port 4000 of x/a.
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: from-a-range, namespace: x}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      source: {ports: ["4000:4999", 7000]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: from-http, namespace: "y"}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      source: {ports: [http]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: not-from-a-range, namespace: "y"}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      source: {notPorts: ["4000:4999"]}
      destination: {ports: [80]}
