# Selectors support parentheses, operator precedence, double negation, omitted spaces and both quote styles
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: parentheses}
spec:
  selector: projectcalico.org/namespace == 'z' && pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source:
        selector: >-
          (app == 'web' && version == "v1") || (projectcalico.org/namespace == 'y' && !(app == 'web'))
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: precedence}
spec:
  selector: projectcalico.org/namespace == 'z' && pod == 'b'
  types: [Ingress]
  ingress:
    - action: Allow
      source:
        selector: "!!has(critical) || pod in {'b'} && app == 'web'"
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: not-binds-one}
spec:
  selector: projectcalico.org/namespace == 'z' && pod == 'c'
  types: [Ingress]
  ingress:
    - action: Allow
      source:
        selector: "! app == 'web' && pod == 'b'"
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: glued-words}
spec:
  selector: ( projectcalico.org/namespace == "y" )&&( pod=="a" )
  types: [Ingress]
  ingress:
    - action: Allow
      source:
        selector: version startswith "v" && app notin {"db",} && !(version endswith"canary" && app == "api")
