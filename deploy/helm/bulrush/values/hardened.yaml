# Prefers protection to availability. Add it after a distribution's file. See docs/how-to/kubernetes.md#hardened-profile.
# To keep Typha and the manager off untrusted nodes, also add trusted-nodes.yaml.

agent:
  # A node that misses the cluster's first policy blocks its new pods, and a node without the CNI gate is not ready.
  alwaysFailClosed: true

# A kubelet cannot pose as a workload by registering a static pod with its labels.
admissionPolicies:
  mirrorPodConsent: true

# Every container has a memory limit.
hooks:
  resources:
    limits:
      memory: 1Gi
