# Helm values for running Bulrush beside Calico. See docs/how-to/migrate-from-calico.md.
# programClusterRoutes needs no value here: the agent uses the default of the installed Calico version.

migration:
  enabled: true

# Calico's Typha keeps the default host ports.
typha:
  port: 5474
  healthPort: 9095
manager:
  port: 5477
monitoring:
  typhaPort: 9094

# The admission policies reject some objects that Calico admits. Enable them after the migration.
admissionPolicies:
  enabled: false
