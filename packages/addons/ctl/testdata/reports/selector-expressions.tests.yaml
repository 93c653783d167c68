manifests: [selector-expressions.yaml]
tests:
  - { from: [z/p, w/p], to: x/server, port: 80, expect: allow }
  - { from: [x/p, y/p], to: x/server, port: 80, expect: deny }
  - { name: cloudnativelabs/kube-router#642, from: z/p, to: x/server, port: 80, protocol: udp, expect: deny }
  - { from: y/p, to: x/other, port: 80, expect: allow }
