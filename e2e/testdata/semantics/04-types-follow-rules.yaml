# A Calico policy without types infers them from its rules, and defaults to Ingress if it has no rules
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: send-to-b, namespace: x}
spec:
  selector: pod == 'a'
  egress:
    - action: Allow
      destination: {selector: pod == 'b'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: both, namespace: x}
spec:
  selector: pod == 'c'
  ingress:
    - action: Allow
      source: {selector: pod == 'b'}
  egress:
    - action: Allow
      destination: {selector: pod == 'a'}
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: no-rules, namespace: "y"}
spec:
  selector: pod == 'a'
