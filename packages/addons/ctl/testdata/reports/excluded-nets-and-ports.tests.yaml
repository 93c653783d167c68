manifests: [excluded-nets-and-ports.yaml]
tests:
  - { from: x/a, to: 8.8.8.8, port: 443, expect: allow }
  - { from: x/a, to: [192.168.105.200, 192.168.105.230], ports: [443, 4444], expect: deny }
  - { from: x/a, to: 8.8.8.8, port: 4444, expect: deny }
  - { from: x/a, to: 8.8.8.8, port: 53, protocol: udp, expect: deny }
  - { from: x/t, to: 8.8.8.8, port: 443, expect: deny }
  - { from: x/d, to: 1.0.0.1, port: 80, expect: deny, by: "deny-but-one, rule 0" }
  - { from: x/d, to: [1.1.1.1, 2.2.2.2], port: 80, expect: allow }
