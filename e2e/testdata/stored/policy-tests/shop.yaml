# Expected verdicts for the policies in ../shop.
manifests: [../shop]
tests:
  - name: the web reaches its database
    from: shop/web
    to: shop/db
    port: 5432
    expect: allow
    by: shop/db-only-from-web
  - name: other clients cannot reach the database
    from: [other/guest, 203.0.113.7]
    to: shop/db
    ports: [5432, 22]
    expect: deny
    ingress: { expect: deny, by: shop/db-only-from-web }
  - from: shop/web
    to: shop/db
    port: 22
    expect: deny
  - name: the metadata service is denied
    from: [shop/web, other/guest]
    to: 169.254.169.254
    port: 80
    expect: deny
    by: GlobalNetworkPolicy/no-metadata egress[0]
    egress: deny
