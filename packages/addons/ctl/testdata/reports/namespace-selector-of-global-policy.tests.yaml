manifests: [namespace-selector-of-global-policy.yaml]
tests:
  - { from: gloo-system/g, to: kube-system/k, port: 53, expect: allow, by: allow-core-system }
  - { from: [other/o, kube-system/n], to: kube-system/k, port: 53, expect: deny, by: default-deny }
  - { from: kube-system/k, to: other/o, port: 53, expect: deny, by: default-deny }
