# Every value needs a comment, for docs/reference/helm-values.md. values.schema.json rejects unknown names and wrong types.

image:
  # Registry path that holds bulrush-typha, bulrush-agent and bulrush-bgp. A released chart sets it to the release's
  # registry. Leave empty for images loaded onto the nodes.
  repository: ""
  # Image tag. Defaults to the chart's appVersion, which a released chart pins to the digests in its Chart.yaml.
  tag: ""
  # Digests to pin the images to, as sha256:HEX. They take precedence over the tag.
  digests:
    typha: ""
    agent: ""
    bgp: ""
  # Pull policy of all containers.
  pullPolicy: IfNotPresent
# Pull secrets for all pods, for example [{name: registry-credentials}].
imagePullSecrets: []

# The number of nodes, from which "auto" requests follow. "auto" counts them at each install and upgrade.
# Set it for Argo CD and "helm template", which cannot.
nodeCount: auto

# Pod networking for a cluster that has no CNI plugin. Every Node needs spec.podCIDRs.
networking:
  enabled: false
  # vxlan, or bgp for routing without an overlay. bgp implies enabled. An upgrade cannot change the mode.
  mode: vxlan
  # When to use VXLAN encapsulation: Always, or CrossSubnet for traffic between subnets only.
  vxlanMode: Always
  # Masquerade pod traffic that leaves the cluster.
  natOutgoing: true
  # MTU of pods and tunnels. 0 derives it from the node's MTU.
  mtu: 0
  # The DaemonSet bulrush-bgp, which is scheduled like the agent. See docs/how-to/pod-networking.md.
  bgp:
    # Secrets in the release's namespace that hold BGP passwords. Every node can read them.
    secrets: []
    # Pods replaced at a time. Two peers that restart together can lose each other's routes.
    maxUnavailable: 1
    # DEBUG, INFO, WARNING, ERROR or FATAL.
    logLevel: INFO
    # Other settings, as environment variables. An entry replaces the chart's entry of the same name.
    extraEnv: []
    # Additional labels of the pods.
    podLabels: {}
    # Additional annotations of the pods.
    podAnnotations: {}
    # Resources of the container bgp.
    resources:
      requests:
        cpu: 20m
        memory: 96Mi
      limits:
        memory: 1Gi
    # Resources of the container bird.
    birdResources:
      requests:
        cpu: 50m
        memory: 32Mi
      limits:
        memory: 1Gi

# While the cluster has a policy, start no pod until it would have its policy and a network. Off during a migration, and
# always on with networking.enabled. See docs/reference/cni.md#cni-gate.
cniGate:
  enabled: true

# Once the cluster has a policy, keep ordinary pods off a new Node until its agent enforces. Has no effect without
# admissionPolicies.enabled and the webhook. See docs/how-to/kubernetes.md#protect-new-nodes-with-a-startup-taint.
startupTaint:
  enabled: true

# Run beside Calico: the agent on nodes labeled bulrush.io/agent=enabled, and in shadow mode on the others.
# Set it with deploy/migration/values.yaml. See docs/how-to/migrate-from-calico.md.
migration:
  enabled: false

# The container runtime's CNI directories on the nodes.
cni:
  # The directory of network configurations. See docs/how-to/kubernetes.md#distributions.
  confDir: /etc/cni/net.d
  # The directory of plugins.
  binDir: /opt/cni/bin
  # The result cache, from which the agent learns the identity of each pod. Mounted read-only.
  resultDir: /var/lib/cni/results

# Run "bulrush-agent cleanup" on the nodes during "helm uninstall".
cleanupOnUninstall: true
# How long the cleanup waits for the nodes. Keep Helm's --timeout at least 60 seconds longer.
cleanupTimeoutSeconds: 180

# Install even if the first install finds that Bulrush cannot enforce policy on the cluster's pod network.
skipPreflight: false

# How long helm test waits for the agents. Keep Helm's --timeout at least 90 seconds longer.
testTimeoutSeconds: 120

# Reject unknown fields, and restrict CNI annotations, tiers, performance hints, host ports, mirror pods and Bulrush's own writes.
admissionPolicies:
  enabled: true
  # Admit a static pod outside the host network only in a Namespace labeled bulrush.io/mirror-pods=allowed.
  mirrorPodConsent: false

# The standard roles view, edit and admin may read Calico's namespaced kinds. See docs/how-to/adopt-policy.md#give-a-team-access-to-its-namespace.
rbac:
  # Also let edit and admin write Calico NetworkPolicies, whose order can override a global deny in the default tier.
  aggregateCalicoWrites: false

# Refuse invalid policies when they are written, and warn about likely mistakes. Off while migration.enabled is true.
# See docs/reference/admission.md#validating-webhook.
webhook:
  enabled: true
  # Host port of Typha that the API server calls.
  port: 5475
  # The secret that identifies the API server to Typha: lowercase letters and digits. Generated if empty.
  token: ""
  # PEM. If set, you provide the Secrets typha-webhook-certs and typha-webhook-token.
  caBundle: ""
  # Refuse to create or change a cluster-scoped policy while Typha cannot validate it. Deleting one always works.
  failClosed: true

crds:
  # Create missing CRDs and upgrade those that Bulrush created. Other CRDs are never changed.
  install: true
  # API group of Calico's CRDs: crd.projectcalico.org/v1 or projectcalico.org/v3. Detected if empty.
  apiGroup: ""

certs:
  # Source of the TLS certificates: generated, cert-manager, values or existing.
  from: generated
  typha:
    # The name that clients require of Typha.
    commonName: typha-server
    # A URI SAN that clients accept instead. With "from: existing", Helm defaults it to the key uri-san of the Secret typha-certs.
    uriSan: ""
    # Typha's certificate in PEM. Used only with "from: values", like the keys and the CA bundle.
    cert: ""
    # Typha's private key in PEM.
    key: ""
    # The CA certificates in PEM.
    caBundle: ""
  node:
    # The name that Typha requires of clients.
    commonName: typha-client
    # The clients' certificate in PEM.
    cert: ""
    # The clients' private key in PEM.
    key: ""

# Overrides the budget of each namespace. The defaults are {rules: 24000, sets: 4000, addresses: 100000, bytes: 8000000,
# memory: 24000000}. See docs/reference/budgets.md.
budget: {}

# Agents prove their node name to Typha and the manager with a ServiceAccount token.
nodeIdentity:
  enabled: true

# Report in kubectl whether each policy is enforced. See docs/how-to/change-policy.md#check-a-policys-status. Off during a migration.
policyStatus:
  enabled: true

# The manager records flows, answers queries, and writes policy status. It is scheduled like Typha.
manager:
  # Set to false to install only Typha and the agents. See docs/how-to/scale-typha.md#run-without-the-manager.
  enabled: true
  # More than one requires PostgreSQL. Each needs a node of its own.
  replicas: 1
  # Where SQLite keeps the flow record. See docs/how-to/storage.md.
  storage:
    # volume; node for a directory of the manager's node; or ephemeral for a record that is lost with the pod. auto
    # selects volume if the cluster has a default StorageClass, and otherwise node. An upgrade keeps that choice.
    type: auto
    # Empty uses the default StorageClass.
    className: ""
    # The record evicts history to stay below this size. Empty is 10Gi or the size of an existing volume, and 40Gi for
    # PostgreSQL.
    size: ""
  postgresql:
    # A Secret whose key "uri" is the URL of a PostgreSQL database. If set, the database replaces SQLite.
    secret: ""
  # See docs/how-to/storage.md#export-flows.
  flowExport:
    # Write JSON lines to /var/log/calico/flowlogs on the manager's node.
    file: false
    # Base URL of an OTLP/HTTP receiver, such as http://collector.monitoring.svc:4318.
    otlpEndpoint: ""
    # A Secret with certificates for that receiver, mounted at /etc/bulrush/otlp.
    otlpSecret: ""
  # Default or ClusterFirstWithHostNet. Empty uses cluster DNS only with PostgreSQL or an OTLP receiver.
  dnsPolicy: ""
  # Host port to which agents upload flows.
  port: 5474
  # Host port that the API server calls for warnings.
  webhookPort: 5476
  # Like webhook.token, for the manager's webhook. The two must differ.
  webhookToken: ""
  # PEM. If set, you provide the Secrets bulrush-manager-webhook-certs and bulrush-manager-webhook-token.
  webhookCaBundle: ""
  # DEBUG, INFO, WARNING, ERROR or FATAL.
  logLevel: INFO
  # Other settings, as environment variables. An entry replaces the chart's entry of the same name.
  extraEnv: []
  # Additional labels of the pods.
  podLabels: {}
  # Additional annotations of the pods.
  podAnnotations: {}
  resources:
    # "auto" follows the node count. See docs/how-to/scale-typha.md#sizing.
    requests:
      cpu: auto
      memory: auto
    # The heap limits follow the memory limit. See docs/reference/limits.md#memory.
    limits:
      memory: 2Gi

typha:
  # Number of Typha replicas, or "auto" to let Typha follow the node count. See docs/how-to/scale-typha.md#sizing.
  replicas: auto
  # Host port of the sync server.
  port: 5473
  # Host port of the health server.
  healthPort: 9098
  # Bounds and multiplier of the connection limit per replica. "bulrushctl limits" recommends values.
  # A change restarts no replica.
  connectionLimit:
    # Minimum of the connection limit per replica. See docs/design/load-management.md.
    lower: 1
    # Maximum of the connection limit. A replica rejects further clients.
    upper: 10000
    # Multiplier of the connection limit. 0 uses the number of stream types that nodes open.
    connectionsPerNode: 0
    # Interval between shed connections, from 0.02 to 150.
    dropIntervalSeconds: 1
    # Accept a lowered upper bound with which the replicas cannot hold all nodes while one is down.
    force: false
  podDisruptionBudget:
    # Keeps evictions from taking the last ready Typha, unless the cluster has one node or replicas is 1.
    enabled: true
  # DEBUG, INFO, WARNING, ERROR or FATAL.
  logLevel: INFO
  # Other settings, as environment variables. An entry replaces the chart's entry of the same name.
  extraEnv: []
  # Additional labels of the pods.
  podLabels: {}
  # Additional annotations of the pods.
  podAnnotations: {}
  # Merged into the security context of every pod that runs without root: Typha, the manager and the hooks.
  # Add seLinuxOptions or appArmorProfile to replace the container runtime's defaults.
  podSecurityContext:
    seccompProfile:
      type: RuntimeDefault
  # Priority class of the pods.
  priorityClassName: system-cluster-critical
  # Nodes on which the pods run.
  nodeSelector:
    kubernetes.io/os: linux
  # Affinity rules of the pods.
  affinity: {}
  # Added to the tolerations for control-plane nodes and nodes without a network. Set it if all your nodes have custom
  # taints.
  tolerations: []
  resources:
    # "auto" follows the node count. See docs/how-to/scale-typha.md#sizing.
    requests:
      cpu: auto
      memory: auto
    # The heap limits follow the memory limit. See docs/reference/limits.md#memory.
    limits:
      memory: 2Gi

agent:
  # Prefix of the pod interfaces that Calico's (cali) or the AWS VPC (eni) CNI plugin creates.
  interfacePrefix: cali
  # Enforce policy only; the agent never adds or removes routes.
  policyOnly: false
  # Allocate tunnel addresses from Calico IPPools. For clusters that use Calico's CNI plugin.
  tunnelAddresses: false
  # Encrypt pod traffic between nodes. Needs IPPools, so it cannot be combined with networking.enabled.
  wireguard: false
  # End the established connections that a change of policy, labels or sets denies.
  terminateDeniedConnections: true
  # Block new pods until their agent knows them, and keep the CNI gate and all built-in drops, even while the cluster has
  # no enforced policy. Null is false.
  alwaysFailClosed: false
  # Report allowed and denied flows to the manager, for the console and bulrushctl.
  flowLogs: true
  # Agents replaced at a time. A stopped agent leaves its rules in the kernel, so policy stays enforced.
  maxUnavailable: 10%
  # DEBUG, INFO, WARNING, ERROR or FATAL.
  logLevel: INFO
  # Other settings, as environment variables. An entry replaces the chart's entry of the same name.
  extraEnv: []
  # Additional labels of the pods.
  podLabels: {}
  # Additional annotations of the pods.
  podAnnotations: {}
  # Merged into the security context of the agent's and the cleanup pods.
  podSecurityContext:
    seccompProfile:
      type: RuntimeDefault
    # SELinux's default type for containers may not write the host paths. Nodes without SELinux ignore this.
    seLinuxOptions:
      type: spc_t
      level: s0
  # Priority class of the pods.
  priorityClassName: system-node-critical
  # Nodes on which the pods run.
  nodeSelector:
    kubernetes.io/os: linux
  # Affinity rules of the pods.
  affinity: {}
  # Tolerations of the agent pods. The startup taint is always tolerated.
  tolerations:
    - operator: Exists
  resources:
    # "auto" follows the node count. See docs/how-to/scale-typha.md#sizing.
    requests:
      cpu: auto
      memory: auto
    # The heap limits follow the memory limit. See docs/reference/limits.md#memory.
    limits:
      memory: 2Gi

# The install, uninstall and test hooks. They are scheduled like Typha.
hooks:
  # Resources of each hook.
  resources:
    requests:
      cpu: 50m
      memory: 128Mi

monitoring:
  # Enable the metrics endpoints, their Services and the Grafana dashboards.
  enabled: false
  # Host port of Typha's metrics.
  typhaPort: 9093
  # Host port of the manager's metrics.
  managerPort: 9085
  # Host port of the agent's metrics.
  agentPort: 9091
  # Host port of the metrics of bulrush-bgp.
  bgpPort: 9088
  # Create PodMonitors and a PrometheusRule. Requires the Prometheus operator's CRDs.
  operator: false
  # Labels by which your Prometheus selects the PodMonitors and the PrometheusRule.
  labels: {}
  # The URL of your own copy of the page docs/how-to/troubleshooting.md, for each alert's runbook_url. If it is empty, the
  # chart of a GitHub release links to the page at the release's tag.
  runbookUrl: ""
