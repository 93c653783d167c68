manifests: [selector-in-its-own-namespace.yaml]
tests:
  - { from: a/stranger, to: a/server, port: 80, expect: deny, by: "deny-from-b, rule 0" }
  - { from: b/client, to: a/server, port: 80, expect: allow, by: "deny-from-b, rule 1" }
  - { from: a/server, to: b/client, port: 80, expect: allow }
