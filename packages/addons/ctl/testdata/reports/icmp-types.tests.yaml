manifests: [icmp-types.yaml]
tests:
  - { from: x/b, to: x/a, protocol: icmp, icmpType: 0, expect: allow }
  - { from: x/b, to: x/a, protocol: icmp, icmpType: 3, icmpCode: 0, expect: allow }
  - { from: x/b, to: x/a, protocol: icmp, icmpType: 3, icmpCode: 1, expect: deny }
  - { from: x/b, to: x/a, protocol: icmp, icmpType: 8, icmpCode: 7, expect: deny }
  - { from: x/b, to: x/a, protocol: icmp, icmpType: 8, icmpCode: 0, expect: allow }
  - { from: x/b, to: x/a, protocol: icmp, icmpType: 11, icmpCode: 255, expect: allow }
  - { from: x/b, to: x/a, protocol: icmp, icmpType: 11, icmpCode: 0, expect: deny }
  - { from: x/b, to: x/a, protocol: icmpv6, icmpType: 128, icmpCode: 0, ipVersion: 6, expect: allow }
  - { from: x/b, to: x/a, protocol: icmpv6, icmpType: 1, icmpCode: 0, ipVersion: 6, expect: deny }
  - { from: 9.1.1.1, to: x/a, protocol: icmp, icmpType: 5, icmpCode: 1, expect: deny }
  - { from: 9.1.1.1, to: x/a, protocol: icmp, icmpType: 5, icmpCode: 0, expect: allow }
  - { from: 9.1.1.1, to: x/a, protocol: icmp, icmpType: 6, icmpCode: 1, expect: allow }
  - { from: x/b, to: x/a, protocol: sctp, port: 9, expect: allow }
  - { from: x/b, to: x/a, port: 9, expect: deny }
