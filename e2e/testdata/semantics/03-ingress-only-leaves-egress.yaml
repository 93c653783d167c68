# An Ingress policy isolates its pods for ingress and does not affect their egress
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: only-from-b, namespace: x}
spec:
  selector: pod == 'a'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: pod == 'b'}
