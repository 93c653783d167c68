manifests: [pod-isolation.yaml]
tests:
  - { from: [x/a, x/b], to: [x/other, 8.8.8.8], port: 80, expect: deny, egress: { expect: deny, by: tier default } }
  - { from: x/other, to: [x/a, x/b, 8.8.8.8], port: 80, expect: allow }
  - { from: [x/other, 203.0.113.9], to: y/a, port: 80, expect: allow }
  - { from: [y/b, 203.0.114.9], to: y/a, port: 80, expect: deny }
  - { from: [192.168.0.1, x/other], to: y/b, port: 80, expect: deny }
