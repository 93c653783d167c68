manifests: [wildcard-host-endpoint.yaml]
tests:
  - { from: 8.8.8.8, to: "node:n1", ports: [22, 80, 9000], expect: allow }
  - { from: 8.8.8.8, to: "node:n1", port: 81, expect: deny }
  - { from: [8.8.8.8, x/a], to: "node:n1", port: 31000, expect: deny, by: node-ports }
  - { from: 8.8.8.8, to: x/a, port: 31000, expect: deny, by: node-ports }
  - { from: [8.8.8.8, "node:n1"], to: x/a, port: 81, expect: allow }
  - { from: x/a, to: 8.8.8.8, port: 31000, expect: deny, by: node-ports }
