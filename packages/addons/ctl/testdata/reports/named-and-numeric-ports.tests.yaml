manifests: [named-and-numeric-ports.yaml]
tests:
  - { from: x/client, to: x/a, ports: [8080, 9000], expect: allow }
  - { from: x/client, to: x/a, ports: [8081, 22], expect: deny }
  - { from: x/client, to: x/b, port: 9000, expect: allow }
  - { from: x/client, to: x/b, ports: [8080, 80], expect: deny }
  - { from: x/client, to: kube-system/dns, port: 53, protocol: udp, expect: allow }
  - { from: x/client, to: kube-system/dns, port: 53, expect: allow }
  - { from: x/client, to: kube-system/dns, port: 54, protocol: udp, expect: deny }
  - { from: x/client, to: [8.8.8.8, 10.0.5.5], port: 443, expect: deny }
  - { from: x/a, to: kube-system/dns, port: 53, protocol: udp, expect: deny }
