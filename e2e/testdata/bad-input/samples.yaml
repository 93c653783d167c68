# Seed resources for the manifest mutation tests. They cover the kinds that the semantics cases lack, and set most of
# the fields that Bulrush reads.
apiVersion: v1
kind: Service
metadata: {name: s, namespace: shop}
spec: {type: ClusterIP, clusterIP: 10.0.0.1, clusterIPs: [10.0.0.1], externalIPs: [1.2.3.4], loadBalancerIP: 1.2.3.4, selector: {a: b}, ports: [{name: a, port: 80, targetPort: 8080, nodePort: 30000, protocol: TCP}]}
status: {loadBalancer: {ingress: [{ip: 1.2.3.4}]}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: s-1, namespace: shop, labels: {kubernetes.io/service-name: s}}
addressType: IPv4
endpoints: [{addresses: [10.65.0.1], conditions: {ready: true}, nodeName: "n"}]
ports: [{name: a, port: 8080, protocol: TCP}]
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: p}
spec: {peerIP: 10.1.2.3, asNumber: 64512, node: "n", nodeSelector: all(), localWorkloadSelector: "has(a)", peerSelector: "has(b)"}
---
apiVersion: projectcalico.org/v3
kind: BGPConfiguration
metadata: {name: default}
spec: {asNumber: 64512, serviceClusterIPs: [{cidr: 10.0.0.0/12}], serviceExternalIPs: [{cidr: 1.2.3.0/24}], serviceLoadBalancerIPs: [{cidr: 1.2.3.0/24}], localWorkloadPeeringIPV4: 169.254.0.1}
---
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: pool}
spec: {cidr: 10.65.0.0/16, ipipMode: Always, vxlanMode: Never, natOutgoing: true, blockSize: 26, nodeSelector: all(), disabled: false, allowedUses: [Workload], assignmentMode: Automatic}
---
apiVersion: projectcalico.org/v3
kind: HostEndpoint
metadata: {name: hep, labels: {a: b}}
spec: {node: node-a, interfaceName: eth0, expectedIPs: [192.0.2.1], profiles: [p], ports: [{name: a, port: 80, protocol: TCP}]}
---
apiVersion: projectcalico.org/v3
kind: FelixConfiguration
metadata: {name: default}
spec: {bpfEnabled: false, failsafeInboundHostPorts: [{protocol: TCP, port: 22, net: 0.0.0.0/0}], natPortRange: "1:2", iptablesRefreshInterval: 10s, wireguardEnabled: true, interfacePrefix: cali, routeTableRanges: [{min: 1, max: 200}], healthTimeoutOverrides: [{name: x, timeout: 10s}], nodeSelector: "all()"}
---
apiVersion: projectcalico.org/v3
kind: ClusterInformation
metadata: {name: default}
spec: {clusterGUID: x, datastoreReady: true, calicoVersion: v3}
---
apiVersion: v1
kind: Node
metadata: {name: nodex, labels: {a: b}, annotations: {projectcalico.org/IPv4Address: 192.0.2.9/24, projectcalico.org/IPv4VXLANTunnelAddr: 10.0.0.1, projectcalico.org/WireguardPublicKey: abc, projectcalico.org/ASNumber: "64512"}}
spec: {podCIDR: 10.65.9.0/24, podCIDRs: [10.65.9.0/24], providerID: a}
status: {addresses: [{type: InternalIP, address: 192.0.2.9}]}
---
apiVersion: projectcalico.org/v3
kind: Node
metadata: {name: nodey, labels: {a: b}}
spec: {bgp: {ipv4Address: 192.0.2.10/24, ipv4IPIPTunnelAddr: 10.0.0.2, asNumber: 64512, routeReflectorClusterID: 1.2.3.4}, ipv4VXLANTunnelAddr: 10.0.0.3, vxlanTunnelMACAddr: "66:00:00:00:00:01", wireguard: {interfaceIPv4Address: 10.0.0.4}, addresses: [{address: 192.0.2.10, type: InternalIP}], orchRefs: [{nodeName: nodey, orchestrator: k8s}]}
status: {wireguardPublicKey: abc}
---
apiVersion: projectcalico.org/v3
kind: Profile
metadata: {name: prof}
spec: {labelsToApply: {a: b}, ingress: [{action: Allow, protocol: TCP, source: {selector: "has(a)"}, destination: {ports: [80]}}], egress: [{action: Allow}]}
---
apiVersion: projectcalico.org/v3
kind: IPAMBlock
metadata: {name: 10-65-0-0-26}
spec: {cidr: 10.65.0.0/26, affinity: "host:n", allocations: [0,null], attributes: [{handle_id: x, secondary: {node: "n"}}], unallocated: [1,2], strictAffinity: false}
---
apiVersion: projectcalico.org/v3
kind: WorkloadEndpoint
metadata: {name: node--a-k8s-w-eth0, namespace: shop, labels: {a: b}}
spec: {node: node-a, orchestrator: k8s, pod: w, endpoint: eth0, workload: w, interfaceName: cali123, ipNetworks: [10.65.7.1/32], profiles: [kns.shop], ports: [{name: a, port: 80, protocol: TCP, hostPort: 8080, hostIP: 1.2.3.4}], mac: "66:00:00:00:00:01", qosControls: {ingressBandwidth: 1000000}, allowSpoofedSourcePrefixes: [10.0.0.0/8], ipNATs: [{internalIP: 10.65.7.1, externalIP: 1.2.3.4}], serviceAccountName: x}
