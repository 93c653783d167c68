manifests: [app, proposed]
tests:
  - { from: shop/web, to: shop/db, port: 5432, expect: allow }
  - { from: 203.0.113.7, to: shop/db, port: 5432, expect: deny }
