manifests: [host-ports.yaml]
tests:
  - { from: 8.8.8.8, to: "node:n1", ports: [22, 6443, 2379], expect: allow }
  - { from: 8.8.8.8, to: "node:n1", port: 10250, expect: allow, by: web }
  - { from: 203.0.113.7, to: "node:n1", port: 80, expect: allow, by: external }
  - { from: 8.8.8.8, to: "node:n1", port: 80, expect: deny }
  - { from: 203.0.113.7, to: "node:n1", port: 81, expect: deny }
