manifests: [incorrect-case.yaml]
tests:
  - { from: x/b, to: x/a, port: 443, expect: allow }
  - { from: x/b, to: x/a, port: 80, expect: deny }
  - { from: x/a, to: x/b, port: 80, expect: allow }
