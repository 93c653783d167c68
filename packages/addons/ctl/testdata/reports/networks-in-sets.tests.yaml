manifests: [networks-in-sets.yaml]
tests:
  - { from: [x/b, x/c, x/d, 192.168.7.7, 192.168.255.1], to: x/a, port: 80, expect: allow }
  - { from: [10.9.0.4, 192.169.0.1], to: x/a, port: 80, expect: deny }
  - { from: x/d, to: [8.8.8.8, 255.0.0.1, x/c], port: 25, expect: deny, by: to-all }
  - { from: x/d, to: [8.8.8.8, x/c], port: 26, expect: allow }
