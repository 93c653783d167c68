manifests: [negated-matches.yaml]
tests:
  - { from: [x/bare, x/theirs], to: x/one, port: 80, expect: deny, by: not-in }
  - { from: [x/mine, 8.8.8.8], to: x/one, port: 80, expect: allow }
  - { from: [x/bare, x/theirs, 8.8.8.8], to: x/two, port: 80, expect: deny, by: not-selector }
  - { from: x/mine, to: x/two, port: 80, expect: allow }
