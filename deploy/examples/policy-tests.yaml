# Expected verdicts for the manifests in e2e/demo. This is input for "bulrushctl test", not a Kubernetes resource.
tests:
  - name: the API can reach the database
    from: shop/api
    to: shop/db
    port: 5432
    expect: allow
  - name: the web frontend cannot reach the database
    from: shop/web
    to: shop/db
    port: 5432
    expect: deny
