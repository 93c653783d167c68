# Only GET is meant to be allowed.
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: { name: get-only, namespace: t }
spec:
  selector: app == 'server'
  ingress: [{ action: Allow, http: { methods: [GET] } }]
