manifests: [sctp-and-tcp.yaml]
tests:
  - { from: ingress/b, to: x/a, protocol: sctp, port: 3301, expect: allow }
  - { from: ingress/b, to: x/a, port: 443, expect: allow }
  - { from: ingress/b, to: x/a, protocol: sctp, port: 443, expect: deny }
  - { from: ingress/b, to: x/a, ports: [3301], expect: deny }
