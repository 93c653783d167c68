manifests: [additive-rules.yaml]
tests:
  - { from: x/a, to: 10.1.1.1, ports: [53], protocol: udp, expect: allow }
  - { from: x/a, to: [10.1.1.1, 192.168.3.3], port: 443, expect: deny }
  - { from: x/a, to: 8.8.8.8, port: 443, expect: allow }
  - { from: x/b, to: 10.0.7.7, ports: [443, 80], expect: allow }
  - { from: x/c, to: 10.0.0.4, port: 80, expect: allow }
  - { from: x/c, to: 10.0.0.4, port: 443, expect: deny }
  - { from: x/c, to: 10.0.0.5, port: 443, expect: allow }
  - { from: x/c, to: 10.0.0.5, port: 80, expect: deny }
  - { from: 10.0.1.7, to: x/d, port: 8080, expect: allow }
  - { from: 10.0.1.7, to: x/d, port: 80, expect: deny }
  - { from: 10.0.2.7, to: x/d, port: 80, expect: allow }
