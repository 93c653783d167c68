manifests: [address-reuse.yaml]
tests:
  - { from: x/runs, to: x/server, port: 80, expect: allow }
  - { from: x/runs, to: x/server, port: 81, expect: deny }
  - { from: 10.0.0.1, to: x/server, port: 80, expect: allow }
  - { from: 10.0.0.1, to: x/server, port: 81, expect: deny }
  - { from: x/server, to: x/runs, port: 80, expect: allow }
