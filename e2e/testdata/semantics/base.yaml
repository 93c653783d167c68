# The cluster that every case of this directory starts from: two hosts, three namespaces, ten pods, no policy.
#
# namespace  labels                        pods (host)
# x          ns=x team=red   stage=prod    a (host-a), b (host-b), c (host-a)
# y          ns=y team=blue  stage=prod    a (host-b), b (host-a), c (host-b)
# z          ns=z team=blue-green          a (host-a), b (host-b), c (host-a), d (host-b)
#
# pod  addresses                     labels                      service account
# x/a  10.65.1.10 fd65::1:10         app=web version=v1          web  role=frontend
# x/b  10.65.1.11 fd65::1:11         app=web version=v2-canary   web  role=frontend
# x/c  10.65.1.12                    app=db                      db   role=backend
# y/a  10.65.2.10 fd65::2:10         app=web                     web  role=frontend tier=edge
# y/b  10.65.2.11 fd65::2:11         app=api version=v1-canary   web  role=frontend tier=edge
# y/c  10.65.2.12                    app=db critical=""          job  role=batch
# z/a  10.65.3.10 fd65::3:10         app=web                     web  (no labels)
# z/b  10.65.3.11                    app=monitor                 ops  role=ops
# z/c  10.65.3.12                    app=db-backup               web  (no labels)
# z/d             fd65::3:13         app=api                     ops  role=ops
# (each pod also has the label pod=<its name>)
#
# ports        TCP/80    TCP/81  UDP/80  UDP/81   SCTP/80    others
# x/a          http      admin   quic    metrics  sig
# x/b          admin     http    quic    metrics  sig        TCP/8000 low
# x/c          pg        admin   quic    metrics  sig        UDP/53 dns
# y/a          http      admin   quic    metrics  sig        TCP/8000 low, TCP/8999 high, TCP/9000 over
# y/b          old-http  admin   quic    metrics  sig        TCP/8080 http
# y/c          pg        admin   quic    metrics  sig        TCP/53 dns (of an init container)
# z/a,z/c,z/d  http      admin   quic    metrics  sig
# z/b          no name   no name http    metrics  sig
apiVersion: v1
kind: Node
metadata: {name: host-a}
status:
  addresses:
    - {type: InternalIP, address: 192.0.2.1}
    - {type: InternalIP, address: "2001:db8::1"}
---
apiVersion: v1
kind: Node
metadata: {name: host-b}
status:
  addresses:
    - {type: InternalIP, address: 192.0.2.2}
    - {type: InternalIP, address: "2001:db8::2"}
---
apiVersion: v1
kind: Namespace
metadata:
  name: x
  labels: {kubernetes.io/metadata.name: x, ns: x, team: red, stage: prod}
---
apiVersion: v1
kind: Namespace
metadata:
  name: "y"
  labels: {kubernetes.io/metadata.name: "y", ns: "y", team: blue, stage: prod}
---
apiVersion: v1
kind: Namespace
metadata:
  name: z
  labels: {kubernetes.io/metadata.name: z, ns: z, team: blue-green}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: web, namespace: x, labels: {role: frontend}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: db, namespace: x, labels: {role: backend}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: web, namespace: "y", labels: {role: frontend, tier: edge}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: job, namespace: "y", labels: {role: batch}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: web, namespace: z}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: ops, namespace: z, labels: {role: ops}}
---
apiVersion: v1
kind: Pod
metadata:
  name: a
  namespace: x
  labels: {pod: a, app: web, version: v1}
spec:
  nodeName: host-a
  serviceAccountName: web
  containers:
    - name: main
      ports:
        - {name: http, containerPort: 80, protocol: TCP}
        - {name: admin, containerPort: 81, protocol: TCP}
        - {name: quic, containerPort: 80, protocol: UDP}
        - {name: metrics, containerPort: 81, protocol: UDP}
        - {name: sig, containerPort: 80, protocol: SCTP}
status:
  phase: Running
  podIPs: [{ip: 10.65.1.10}, {ip: "fd65::1:10"}]
---
apiVersion: v1
kind: Pod
metadata:
  name: b
  namespace: x
  labels: {pod: b, app: web, version: v2-canary}
spec:
  nodeName: host-b
  serviceAccountName: web
  containers:
    - name: main
      ports:
        - {name: admin, containerPort: 80, protocol: TCP}
        - {name: http, containerPort: 81, protocol: TCP}
        - {name: low, containerPort: 8000, protocol: TCP}
        - {name: quic, containerPort: 80, protocol: UDP}
        - {name: metrics, containerPort: 81, protocol: UDP}
        - {name: sig, containerPort: 80, protocol: SCTP}
status:
  phase: Running
  podIPs: [{ip: 10.65.1.11}, {ip: "fd65::1:11"}]
---
apiVersion: v1
kind: Pod
metadata:
  name: c
  namespace: x
  labels: {pod: c, app: db}
spec:
  nodeName: host-a
  serviceAccountName: db
  containers:
    - name: main
      ports:
        - {name: pg, containerPort: 80, protocol: TCP}
        - {name: admin, containerPort: 81, protocol: TCP}
        - {name: quic, containerPort: 80, protocol: UDP}
        - {name: metrics, containerPort: 81, protocol: UDP}
        - {name: sig, containerPort: 80, protocol: SCTP}
        - {name: dns, containerPort: 53, protocol: UDP}
status:
  phase: Running
  podIPs: [{ip: 10.65.1.12}]
---
apiVersion: v1
kind: Pod
metadata:
  name: a
  namespace: "y"
  labels: {pod: a, app: web}
spec:
  nodeName: host-b
  serviceAccountName: web
  containers:
    - name: main
      ports:
        - {name: http, containerPort: 80, protocol: TCP}
        - {name: admin, containerPort: 81, protocol: TCP}
        - {name: low, containerPort: 8000, protocol: TCP}
        - {name: high, containerPort: 8999, protocol: TCP}
        - {name: over, containerPort: 9000, protocol: TCP}
        - {name: quic, containerPort: 80, protocol: UDP}
        - {name: metrics, containerPort: 81, protocol: UDP}
        - {name: sig, containerPort: 80, protocol: SCTP}
status:
  phase: Running
  podIPs: [{ip: 10.65.2.10}, {ip: "fd65::2:10"}]
---
apiVersion: v1
kind: Pod
metadata:
  name: b
  namespace: "y"
  labels: {pod: b, app: api, version: v1-canary}
spec:
  nodeName: host-a
  serviceAccountName: web
  containers:
    - name: main
      ports:
        - {name: old-http, containerPort: 80, protocol: TCP}
        - {name: admin, containerPort: 81, protocol: TCP}
        - {name: http, containerPort: 8080, protocol: TCP}
        - {name: quic, containerPort: 80, protocol: UDP}
        - {name: metrics, containerPort: 81, protocol: UDP}
        - {name: sig, containerPort: 80, protocol: SCTP}
status:
  phase: Running
  podIPs: [{ip: 10.65.2.11}, {ip: "fd65::2:11"}]
---
apiVersion: v1
kind: Pod
metadata:
  name: c
  namespace: "y"
  labels: {pod: c, app: db, critical: ""}
spec:
  nodeName: host-b
  serviceAccountName: job
  initContainers:
    - name: resolver
      restartPolicy: Always
      ports:
        - {name: dns, containerPort: 53, protocol: TCP}
  containers:
    - name: main
      ports:
        - {name: pg, containerPort: 80, protocol: TCP}
        - {name: admin, containerPort: 81, protocol: TCP}
        - {name: quic, containerPort: 80, protocol: UDP}
        - {name: metrics, containerPort: 81, protocol: UDP}
        - {name: sig, containerPort: 80, protocol: SCTP}
status:
  phase: Running
  podIPs: [{ip: 10.65.2.12}]
---
apiVersion: v1
kind: Pod
metadata:
  name: a
  namespace: z
  labels: {pod: a, app: web}
spec:
  nodeName: host-a
  serviceAccountName: web
  containers:
    - name: main
      ports:
        - {name: http, containerPort: 80, protocol: TCP}
        - {name: admin, containerPort: 81, protocol: TCP}
        - {name: quic, containerPort: 80, protocol: UDP}
        - {name: metrics, containerPort: 81, protocol: UDP}
        - {name: sig, containerPort: 80, protocol: SCTP}
status:
  phase: Running
  podIPs: [{ip: 10.65.3.10}, {ip: "fd65::3:10"}]
---
apiVersion: v1
kind: Pod
metadata:
  name: b
  namespace: z
  labels: {pod: b, app: monitor}
spec:
  nodeName: host-b
  serviceAccountName: ops
  containers:
    - name: main
      ports:
        - {containerPort: 80, protocol: TCP}
        - {containerPort: 81, protocol: TCP}
        - {name: http, containerPort: 80, protocol: UDP}
        - {name: metrics, containerPort: 81, protocol: UDP}
        - {name: sig, containerPort: 80, protocol: SCTP}
status:
  phase: Running
  podIPs: [{ip: 10.65.3.11}]
---
apiVersion: v1
kind: Pod
metadata:
  name: c
  namespace: z
  labels: {pod: c, app: db-backup}
spec:
  nodeName: host-a
  serviceAccountName: web
  containers:
    - name: main
      ports:
        - {name: http, containerPort: 80, protocol: TCP}
        - {name: admin, containerPort: 81, protocol: TCP}
        - {name: quic, containerPort: 80, protocol: UDP}
        - {name: metrics, containerPort: 81, protocol: UDP}
        - {name: sig, containerPort: 80, protocol: SCTP}
status:
  phase: Running
  podIPs: [{ip: 10.65.3.12}]
---
apiVersion: v1
kind: Pod
metadata:
  name: d
  namespace: z
  labels: {pod: d, app: api}
spec:
  nodeName: host-b
  serviceAccountName: ops
  containers:
    - name: main
      ports:
        - {name: http, containerPort: 80, protocol: TCP}
        - {name: admin, containerPort: 81, protocol: TCP}
        - {name: quic, containerPort: 80, protocol: UDP}
        - {name: metrics, containerPort: 81, protocol: UDP}
        - {name: sig, containerPort: 80, protocol: SCTP}
status:
  phase: Running
  podIPs: [{ip: "fd65::3:13"}]
