# Named and numeric ports match only on endpoints that the rule's selector selects
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: http-of-web}
spec:
  selector: projectcalico.org/namespace == 'x' && pod == 'a'
  types: [Egress]
  egress:
    - action: Allow
      protocol: TCP
      destination: {selector: app == 'web', ports: [http]}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: http-or-81-of-web-and-db}
spec:
  selector: projectcalico.org/namespace == 'x' && pod == 'b'
  types: [Egress]
  egress:
    - action: Allow
      protocol: TCP
      destination:
        selector: app in {'web', 'db'}
        ports: [http, 81]
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: admin-but-of-web}
spec:
  selector: projectcalico.org/namespace == 'x' && pod == 'c'
  types: [Egress]
  egress:
    - action: Allow
      protocol: TCP
      destination: {notSelector: app == 'web', ports: [admin]}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: http-of-web-without-y}
spec:
  selector: projectcalico.org/namespace == 'z' && pod == 'b'
  types: [Egress]
  egress:
    - action: Allow
      protocol: TCP
      destination:
        selector: app == 'web'
        notSelector: projectcalico.org/namespace == 'y'
        ports: [http]
