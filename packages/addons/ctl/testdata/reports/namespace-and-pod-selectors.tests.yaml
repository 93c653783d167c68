manifests: [namespace-and-pod-selectors.yaml]
tests:
  - { from: c/client, to: servers/server, port: 80, expect: allow }
  - { from: [b/client, c/other, servers/client], to: servers/server, port: 80, expect: deny, by: tier default }
