manifests: [port-ranges.yaml]
tests:
  - { from: x/b, to: x/a, ports: [79, 80, 81], expect: allow }
  - { from: x/b, to: x/a, ports: [78, 82], expect: deny }
  - { from: x/a, to: x/b, ports: [80, 9], protocol: udp, expect: allow }
  - { from: x/a, to: x/b, port: 80, expect: deny }
