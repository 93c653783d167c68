# Policies of equal order are sorted bytewise by name/namespace/kind, so "/" (2f) sorts between "." (2e) and "0" (30)
#
# x/a: "gate-open/x/.." before "gate/x/..", as "-" (2d) is less than "/".
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: gate, namespace: x}
spec:
  order: 10
  selector: pod == 'a'
  types: [Ingress]
  ingress: [{action: Deny, protocol: TCP}]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: gate-open, namespace: x}
spec:
  order: 10
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      protocol: TCP
      destination: {ports: [80]}
---
# x/b: "rule/x/.." before "rule0/x/.."
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: rule0, namespace: x}
spec:
  order: 10
  selector: pod == 'b'
  types: [Ingress]
  ingress: [{action: Allow}]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: rule, namespace: x}
spec:
  order: 10
  selector: pod == 'b'
  types: [Ingress]
  ingress: [{action: Deny, protocol: TCP}]
---
# x/c: "same//GlobalNetworkPolicy" before "same/x/NetworkPolicy"
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: same, namespace: x}
spec:
  order: 10
  selector: pod == 'c'
  types: [Ingress]
  ingress: [{action: Allow, protocol: TCP}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: same}
spec:
  order: 10
  selector: projectcalico.org/namespace == 'x' && pod == 'c'
  types: [Ingress]
  ingress:
    - action: Deny
      protocol: TCP
      destination: {ports: [80]}
---
# y/a: "twin/y/KubernetesNetworkPolicy" before "twin/y/NetworkPolicy"
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: twin, namespace: "y"}
spec:
  order: 1000
  selector: pod == 'a'
  types: [Ingress]
  ingress: [{action: Deny, protocol: TCP}, {action: Allow}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: twin, namespace: "y"}
spec:
  podSelector: {matchLabels: {pod: a}}
  policyTypes: [Ingress]
  ingress:
    - from: [{namespaceSelector: {matchLabels: {ns: x}}}]
---
# y/b: "a-z/y/.." before "a.z/y/.."
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: a.z, namespace: "y"}
spec:
  order: 0
  selector: pod == 'b'
  types: [Ingress]
  ingress: [{action: Allow}]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: a-z, namespace: "y"}
spec:
  order: 0
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Deny
      protocol: TCP
      destination: {ports: [81]}
