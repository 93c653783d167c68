# 0.0.0.0/0 and ::/0 in a network set match every address of their own IP family only
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata:
  name: everywhere-four
  labels: {zone: four}
spec:
  nets: [0.0.0.0/0]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata:
  name: everywhere-six
  labels: {zone: six}
spec:
  nets: ["::/0"]
---
apiVersion: projectcalico.org/v3
kind: NetworkSet
metadata:
  name: any
  namespace: "y"
  labels: {zone: any}
spec:
  nets: [10.65.1.0/24, 0.0.0.0/0]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: to-four, namespace: x}
spec:
  selector: pod == 'a'
  types: [Egress]
  egress:
    - action: Allow
      destination: {selector: zone == 'four', namespaceSelector: global()}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: to-six, namespace: x}
spec:
  selector: pod == 'b'
  types: [Egress]
  egress:
    - action: Allow
      destination: {selector: zone == 'six', namespaceSelector: global()}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: tcp-from-any, namespace: "y"}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      source: {selector: zone == 'any'}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: nothing-outside-four}
spec:
  selector: projectcalico.org/namespace == 'z' && pod == 'a'
  types: [Ingress]
  ingress:
    - action: Deny
      source: {notSelector: zone == 'four'}
    - action: Allow
