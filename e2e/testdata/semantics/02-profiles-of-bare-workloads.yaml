# Profiles are evaluated in order after all policies; a missing profile or the end of the list denies
apiVersion: projectcalico.org/v3
kind: WorkloadEndpoint
metadata: {name: host--a-bare-lamp-eth0, namespace: x}
spec:
  orchestrator: bare
  node: host-a
  workload: lamp
  endpoint: eth0
  interfaceName: cali0lamp
  ipNetworks: [10.65.8.1/32]
---
apiVersion: projectcalico.org/v3
kind: WorkloadEndpoint
metadata: {name: host--a-bare-sun-eth0, namespace: x}
spec:
  orchestrator: bare
  node: host-a
  workload: sun
  endpoint: eth0
  interfaceName: cali0sun
  ipNetworks: [10.65.8.2/32]
  profiles: [projectcalico-default-allow]
---
apiVersion: projectcalico.org/v3
kind: WorkloadEndpoint
metadata: {name: host--b-bare-moon-eth0, namespace: x}
spec:
  orchestrator: bare
  node: host-b
  workload: moon
  endpoint: eth0
  interfaceName: cali0moon
  ipNetworks: [10.65.8.3/32]
  profiles: [moonlight, projectcalico-default-allow]
---
apiVersion: projectcalico.org/v3
kind: WorkloadEndpoint
metadata:
  name: host--b-bare-eclipse-eth0
  namespace: x
  labels: {phase: new}
spec:
  orchestrator: bare
  node: host-b
  workload: eclipse
  endpoint: eth0
  interfaceName: cali0eclipse
  ipNetworks: [10.65.8.4/32]
  profiles: [moonlight, projectcalico-default-allow]
---
apiVersion: projectcalico.org/v3
kind: WorkloadEndpoint
metadata: {name: host--b-bare-star-eth0, namespace: x}
spec:
  orchestrator: bare
  node: host-b
  workload: star
  endpoint: eth0
  interfaceName: cali0star
  ipNetworks: [10.65.8.5/32]
  profiles: [never-made, projectcalico-default-allow]
---
apiVersion: projectcalico.org/v3
kind: Profile
metadata: {name: moonlight}
spec:
  ingress:
    - action: Deny
      protocol: TCP
      destination: {ports: [80]}
  labelsToApply: {phase: full}
---
apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: full-moon-only}
spec:
  selector: projectcalico.org/namespace == 'y' && pod == 'c'
  types: [Ingress]
  ingress:
    - action: Allow
      source: {selector: phase == 'full'}
