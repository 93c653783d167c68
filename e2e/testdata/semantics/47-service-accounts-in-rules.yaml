# A rule's serviceAccounts match by name and label, within the policy's namespace unless namespaceSelector is set
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: by-name, namespace: x}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {serviceAccounts: {names: [db, web]}}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: by-name-elsewhere, namespace: x}
spec:
  selector: pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      source:
        namespaceSelector: team == 'blue'
        serviceAccounts: {names: [web]}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: by-label, namespace: x}
spec:
  selector: pod == 'c'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {serviceAccounts: {selector: role == 'frontend'}}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: by-name-and-label}
spec:
  selector: projectcalico.org/namespace == 'z' && pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source:
        serviceAccounts:
          names: [web, job]
          selector: role in {'frontend', 'ops'}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: by-label-and-selector}
spec:
  selector: projectcalico.org/namespace == 'y' && pod == 'a'
  types: [Egress]
  egress:
    - action: Allow
      destination:
        selector: app == 'web'
        serviceAccounts: {selector: has(role)}
