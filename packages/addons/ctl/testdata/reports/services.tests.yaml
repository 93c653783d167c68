manifests: [services.yaml]
tests:
  - { from: x/b, to: x/a, port: 8080, expect: allow }
  - { from: x/b, to: x/a, port: 80, expect: deny }
  - { from: x/b, to: x/a, port: 8080, protocol: udp, expect: deny }
  - { from: x/b, to: y/a, port: 8080, expect: deny }
  - { from: x/b, to: 10.96.0.7, port: 80, expect: allow }
  - { from: x/b, to: 10.0.0.99, ports: [8080, 443], expect: deny }
  - { from: x/a, to: x/b, port: 22, expect: allow }
  - { from: y/a, to: x/b, port: 22, expect: deny }
