apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db }
spec:
  selector:
    matchLabels: { app: db }
  template:
    metadata:
      labels: { app: db }
    spec:
      containers:
        - name: db
          image: example.com/db
          ports: [{ name: postgres, containerPort: 5432 }]
