manifests: [../shop]
tests:
  - name: guests reach the database
    from: other/guest
    to: shop/db
    port: 5432
    expect: allow
    egress: { by: no-metadata }
    ingress: { expect: allow, by: shop/db-only-from-web }
  - name: an unknown pod
    from: shop/wbe
    to: shop/db
    port: 5432
    expect: allow
  - name: the web reaches its database
    from: shop/web
    to: shop/db
    port: 5432
    expect: allow
