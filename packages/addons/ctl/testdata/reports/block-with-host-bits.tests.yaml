manifests: [block-with-host-bits.yaml]
tests:
  - { from: x/a, to: [x/c, 8.8.8.8], port: 80, expect: allow }
  - { from: x/a, to: [x/b, 17.8.8.8], port: 80, expect: deny }
  - { from: x/a, to: x/b, port: 53, protocol: udp, expect: allow }
