manifests: [pod-and-namespace-labels.yaml]
tests:
  - { from: y/p, to: y/server, port: 80, expect: allow }
  - { from: [x/some-pod, some-pod/p], to: y/server, port: 80, expect: deny }
  - { from: x/some-pod, to: y/by-name, port: 80, expect: allow }
  - { from: some-pod/p, to: y/by-name, port: 80, expect: deny }
