manifests: [order-and-default-deny.yaml]
tests:
  - { from: x/client, to: x/a, port: 80, expect: deny, by: "GlobalNetworkPolicy/deny-first, rule 0" }
  - { from: x/client, to: x/a, port: 81, expect: allow, ingress: { expect: allow, by: x/allow-later } }
  - { from: x/client, to: x/b, port: 22, expect: deny, by: deny-last }
  - { from: x/client, to: x/b, port: 80, expect: allow, ingress: { expect: allow, by: KubernetesNetworkPolicy/x/b } }
  - { from: x/client, to: x/b, port: 443, expect: deny, by: tier default }
  - { from: x/client, to: x/c, ports: [80, 443], expect: deny, by: tier default }
  - { from: x/client, to: x/d, port: 80, expect: deny, by: tier default }
