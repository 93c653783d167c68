# Prefers protection to availability. Add it after a distribution's file. See docs/how-to/distributions.md#hardened-profile.
# To keep Typha and the manager off untrusted nodes, also add trusted-nodes.yaml.

# After a reboot, no pod starts until policy is enforced.
cniGate:
  enabled: true

agent:
  # A change of policy also ends the established connections that it denies.
  terminateDeniedConnections: true
  # A node that misses the cluster's first policy blocks its new pods.
  alwaysFailClosed: true

# A kubelet cannot pose as a workload by registering a static pod with its labels.
admissionPolicies:
  mirrorPodConsent: true

# A cluster-scoped policy cannot be created or changed while Typha cannot validate it.
webhook:
  failClosed: true

# Every container has a memory limit.
hooks:
  resources:
    limits:
      memory: 1Gi
