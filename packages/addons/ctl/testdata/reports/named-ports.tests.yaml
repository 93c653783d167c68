manifests: [named-ports.yaml]
tests:
  - { from: [x/b, 8.8.8.8], to: x/a, ports: [9001, 9002, 9003], expect: allow }
  - { from: x/b, to: x/a, port: 53, protocol: udp, expect: allow }
  - { from: [x/b, 8.8.8.8], to: x/a, ports: [53, 5353, 80], expect: deny }
  - { from: x/b, to: x/a, port: 9001, protocol: udp, expect: deny }
  - { from: x/b, to: [8.8.8.8, 192.168.0.1], port: 9001, expect: deny }
