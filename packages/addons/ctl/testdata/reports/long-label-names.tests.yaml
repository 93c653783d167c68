manifests: [long-label-names.yaml]
tests:
  - { from: x/p, to: y/server, port: 80, expect: allow }
  - { from: y/p, to: y/server, port: 80, expect: deny }
