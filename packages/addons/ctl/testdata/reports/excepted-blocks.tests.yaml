manifests: [excepted-blocks.yaml]
tests:
  - { from: [10.0.1.7, 10.0.1.255, 172.16.0.1], to: x/a, port: 80, expect: deny }
  - { from: [10.0.2.7, 10.255.0.1], to: x/a, port: 80, expect: allow }
  - { from: [10.0.1.7, 10.0.2.7], to: x/both, port: 80, expect: allow }
  - { from: 172.16.0.1, to: x/both, port: 80, expect: deny }
  - { from: x/b, to: [10.3.3.3, 10.4.4.4, 8.8.8.8], port: 443, expect: allow }
  - { from: x/b, to: [10.3.3.4, 10.5.5.5], port: 443, expect: deny }
  - { from: x/c, to: [x/b, 8.8.8.8], port: 443, egress: { expect: allow } }
  - { from: x/c, to: [y/a, 10.7.7.7], port: 443, expect: deny }
