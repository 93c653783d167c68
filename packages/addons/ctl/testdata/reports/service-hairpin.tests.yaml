manifests: [service-hairpin.yaml]
tests:
  - { from: x/web, to: "service:x/web", port: 80, expect: allow }
  - { from: x/web, to: x/web, port: 8080, expect: allow }
  - { from: x/other, to: "service:x/web", port: 80, expect: deny }
  - { from: x/other, to: x/web, port: 8080, expect: deny }
  - { from: x/web, to: x/other, port: 8080, expect: deny }
