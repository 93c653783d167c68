# Prefers protection to availability. Add it after a distribution's file. See docs/how-to/distributions.md#hardened-profile.

# After a reboot, no pod starts until policy is enforced.
cniGate:
  enabled: true

agent:
  # A change of policy also ends the established connections that it denies.
  terminateDeniedConnections: true

# Every container has a memory limit.
hooks:
  resources:
    limits:
      memory: 1Gi
