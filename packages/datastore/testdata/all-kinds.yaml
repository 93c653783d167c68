# Resources of every kind that the Felix syncer reads, including deliberately invalid input.
apiVersion: v1
kind: List
items:
  - { apiVersion: v1, kind: Namespace, metadata: { name: shop, labels: { env: prod } } }
  - { apiVersion: v1, kind: ServiceAccount, metadata: { name: web, namespace: shop, labels: { role: front } } }
  - apiVersion: v1
    kind: Node
    metadata:
      name: node-1
      annotations: { projectcalico.org/IPv4Address: 192.168.0.1/24, projectcalico.org/IPv4VXLANTunnelAddr: 10.65.0.1 }
    spec: { podCIDR: 10.65.0.0/24 }
  - apiVersion: v1
    kind: Pod
    metadata: { name: web-1, namespace: shop, labels: { app: web } }
    spec:
      nodeName: node-1
      serviceAccountName: web
      containers: [{ name: c, ports: [{ name: http, containerPort: 8080 }] }]
    status: { phase: Running, podIPs: [{ ip: 10.65.0.10 }, { ip: "fd00::10" }] }
  - { apiVersion: v1, kind: Pod, metadata: { name: pending, namespace: shop }, spec: {} }
  - apiVersion: v1
    kind: Service
    metadata: { name: web, namespace: shop }
    spec: { clusterIP: 10.96.0.10, ports: [{ port: 80 }] }
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: { name: web-abc, namespace: shop, labels: { kubernetes.io/service-name: web } }
    addressType: IPv4
    endpoints: [{ addresses: [10.65.0.10] }]
    ports: [{ name: http, port: 8080 }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: web, namespace: shop }
spec:
  podSelector: { matchLabels: { app: web } }
  ingress: [{ ports: [{ port: http }], from: [{ namespaceSelector: { matchLabels: { env: prod } } }] }]
---
apiVersion: policy.networking.k8s.io/v1alpha2
kind: ClusterNetworkPolicy
metadata: { name: guard }
spec:
  tier: Admin
  priority: 10
  subject: { namespaces: {} }
  egress: [{ action: Deny, to: [{ networks: [10.0.0.0/8] }] }]
---
apiVersion: projectcalico.org/v3
kind: Tier
metadata: { name: security }
spec: { order: 100, defaultAction: Pass }
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: { name: security.block }
spec:
  tier: security
  namespaceSelector: env == 'prod'
  egress: [{ action: Deny, destination: { selector: threat == 'feed' } }, { action: Pass }]
---
apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: { name: broken, namespace: shop }
spec:
  selector: app == 'web'
  ingress: [{ action: Allow, source: { nets: [10.256.0.0/16] } }, { action: Deny }]
---
apiVersion: projectcalico.org/v3
kind: StagedNetworkPolicy
metadata: { name: tried, namespace: shop }
spec: { selector: all(), ingress: [{ action: Deny }] }
---
apiVersion: projectcalico.org/v3
kind: StagedGlobalNetworkPolicy
metadata: { name: tried }
spec: { stagedAction: Delete }
---
apiVersion: projectcalico.org/v3
kind: StagedKubernetesNetworkPolicy
metadata: { name: tried, namespace: shop }
spec: { podSelector: {} }
---
apiVersion: projectcalico.org/v3
kind: NetworkSet
metadata: { name: office, namespace: shop, labels: { zone: office } }
spec: { nets: [203.0.113.0/24] }
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkSet
metadata: { name: feed, labels: { threat: feed } }
spec: { nets: [198.51.100.7] }
---
apiVersion: projectcalico.org/v3
kind: Profile
metadata: { name: hosts }
spec: { ingress: [{ action: Allow }], labelsToApply: { kind: host } }
---
apiVersion: projectcalico.org/v3
kind: HostEndpoint
metadata: { name: node-1-eth0, labels: { kind: host } }
spec: { node: node-1, interfaceName: eth0, expectedIPs: [192.168.0.1], profiles: [hosts] }
---
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: { name: pods }
spec: { cidr: 10.65.0.0/16, vxlanMode: Always, natOutgoing: true }
---
apiVersion: projectcalico.org/v3
kind: ClusterInformation
metadata: { name: default }
spec: { datastoreReady: true, clusterType: bulrush }
---
apiVersion: projectcalico.org/v3
kind: FelixConfiguration
metadata: { name: default }
spec: { logSeverityScreen: Info, iptablesRefreshInterval: 90s }
---
apiVersion: projectcalico.org/v3
kind: BGPConfiguration
metadata: { name: default }
spec: { asNumber: 64512, nodeToNodeMeshEnabled: true }
