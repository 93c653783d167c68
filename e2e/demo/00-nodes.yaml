# The demo runs each Node as a network namespace with its own agent.
apiVersion: v1
kind: Node
metadata:
  name: oak
  labels: { zone: east }
status:
  addresses: [{ type: InternalIP, address: 192.0.2.11 }]
---
apiVersion: v1
kind: Node
metadata:
  name: elm
  labels: { zone: west }
status:
  addresses: [{ type: InternalIP, address: 192.0.2.12 }]
