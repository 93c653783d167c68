# Every selector operator works in a rule's source, and only "!=", "not in" and "!has" match a missing label
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: contains}
spec:
  selector: projectcalico.org/namespace == 'x' && pod == 'a'
  types: [Ingress]
  ingress: [{action: Allow, source: {selector: "version contains 'canary'"}}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: starts-with}
spec:
  selector: projectcalico.org/namespace == 'x' && pod == 'b'
  types: [Ingress]
  ingress: [{action: Allow, source: {selector: "version starts with 'v1'"}}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: ends-with}
spec:
  selector: projectcalico.org/namespace == 'x' && pod == 'c'
  types: [Ingress]
  ingress: [{action: Allow, source: {selector: "version ends with '1'"}}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: in-set}
spec:
  selector: projectcalico.org/namespace == 'y' && pod == 'a'
  types: [Ingress]
  ingress: [{action: Allow, source: {selector: "version in {'v1', 'v2'}"}}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: not-in-set}
spec:
  selector: projectcalico.org/namespace == 'y' && pod == 'b'
  types: [Ingress]
  ingress: [{action: Allow, source: {selector: "version not in {'v1', 'v2'}"}}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: has}
spec:
  selector: projectcalico.org/namespace == 'z' && pod == 'a'
  types: [Ingress]
  ingress: [{action: Allow, source: {selector: "has(critical) || has(version)"}}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: has-not}
spec:
  selector: projectcalico.org/namespace == 'z' && pod == 'b'
  types: [Ingress]
  ingress: [{action: Allow, source: {selector: "!has(version)"}}]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: unequal}
spec:
  selector: projectcalico.org/namespace == 'z' && pod == 'c'
  types: [Ingress]
  ingress: [{action: Allow, source: {selector: "version != 'v1'"}}]
