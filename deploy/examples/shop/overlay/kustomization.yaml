namespace: staging
resources: [cache.yaml, deny-all.yaml]
