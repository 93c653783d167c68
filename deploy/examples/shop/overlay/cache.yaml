apiVersion: apps/v1
kind: StatefulSet
metadata: { name: cache }
spec:
  selector:
    matchLabels: { app: cache }
  template:
    metadata:
      labels: { app: cache }
    spec:
      containers:
        - name: cache
          image: example.com/cache
          ports: [{ name: redis, containerPort: 6379 }]
