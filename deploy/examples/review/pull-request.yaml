# A pull request that changes no policy, but adds a workload whose label admits it to the database.
apiVersion: apps/v1
kind: Deployment
metadata: { name: reports, namespace: shop }
spec:
  selector: { matchLabels: { app: reports } }
  template:
    metadata: { labels: { app: reports, db-client: "true" } }
    spec:
      containers: [{ name: reports, image: registry.example/reports }]
