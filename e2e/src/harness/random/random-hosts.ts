/**
 * Adds nodes, Services and an outside host to the random cluster.
 *
 *     outside ──┬── host-a (kube-proxy; receives the external IPs) ── red/back-a and random pods
 *               └── host-b (kube-proxy)                            ── red/back-b and random pods
 *
 * Each Service has one backend, so that the path of a probe is known.
 */
import type { Resource } from "@bulrush/model";
import type { Choices } from "@bulrush/testkit";
import { SYNC_PORT } from "../lab/layout.ts";
import { calico, runningPod } from "../resources.ts";
import { definedFields } from "./defined-fields.ts";
import { hostResources } from "./random-cluster.ts";
import { randomLabels } from "./random-selector.ts";
import { POD_LABELS } from "./vocabulary.ts";

/** An end of a flow with its IPv4 and IPv6 address. */
export interface Machine {
  /** A node, a pod as `namespace/name`, or "outside". */
  readonly name: string;
  readonly node?: string;
  readonly addresses: readonly string[];
}

const dualStack = (ipv4: string, ipv6: string, number: number): string[] => [ipv4 + number, ipv6 + number];

export const NODES: readonly Machine[] = ["host-a", "host-b"].map((name, i) => ({
  name,
  node: name,
  addresses: dualStack("192.0.2.", "2001:db8::", i + 1),
}));
export const OUTSIDE: Machine = { name: "outside", addresses: dualStack("192.0.2.", "2001:db8::", 9) };
export const BACKEND_PODS: readonly Machine[] = ["a", "b"].map((letter, i) => ({
  name: `red/back-${letter}`,
  node: `host-${letter}`,
  addresses: dualStack("10.65.1.", "fd65::1:", 20 + i),
}));

export const POD_CIDRS = ["10.65.0.0/16", "fd65::/64"] as const;
export const SERVICE_CIDRS = ["10.96.0.0/16", "fd96::/112"] as const;
export const EXTERNAL_CIDRS = ["203.0.113.0/24", "2001:db8:113::/64"] as const;
export const VXLAN_PORT = 4789;

/** The ports of every Service. The nodes, the outside host and the backend pods listen on the target ports. */
export const SERVICE_PORTS: readonly { name: string; protocol: "TCP" | "UDP"; port: number; targetPort: number }[] = [
  { name: "web", protocol: "TCP", port: 443, targetPort: 80 },
  { name: "alt", protocol: "TCP", port: 80, targetPort: 81 },
  { name: "dns", protocol: "UDP", port: 53, targetPort: 80 },
  { name: "log", protocol: "UDP", port: 80, targetPort: 81 },
  { name: "tunnel", protocol: "UDP", port: 4000, targetPort: VXLAN_PORT },
];

export interface LabService {
  readonly name: string;
  readonly backend: Machine;
  readonly isLocal: boolean;
  readonly clusterIPs: readonly string[];
  /** An external IP and a load balancer IP for each family. */
  readonly externalIPs: readonly string[];
  readonly loadBalancerIPs: readonly string[];
  /** The node port of the first of {@link SERVICE_PORTS}. The others follow it. */
  readonly firstNodePort: number;
}

export const LAB_SERVICES: readonly LabService[] = [...BACKEND_PODS, ...BACKEND_PODS, ...NODES, OUTSIDE].map(
  (backend, i) => ({
    name: `svc-${i}`,
    backend,
    isLocal: i < BACKEND_PODS.length,
    clusterIPs: dualStack("10.96.1.", "fd96::", 10 + i),
    externalIPs: dualStack("203.0.113.", "2001:db8:113::", 10 + i),
    loadBalancerIPs: dualStack("203.0.113.", "2001:db8:113::", 30 + i),
    firstNodePort: 30_000 + 10 * i,
  }),
);

/** Returns the Services and their EndpointSlices, which never change. */
export function serviceResources(): Resource[] {
  return LAB_SERVICES.flatMap(({ name, backend, isLocal, clusterIPs, externalIPs, loadBalancerIPs, firstNodePort }) => [
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { namespace: "red", name },
      spec: {
        type: "LoadBalancer",
        ipFamilyPolicy: "RequireDualStack",
        clusterIP: clusterIPs[0],
        clusterIPs,
        externalIPs,
        externalTrafficPolicy: isLocal ? "Local" : "Cluster",
        ports: SERVICE_PORTS.map((port, i) => ({ ...port, nodePort: firstNodePort + i })),
      },
      status: { loadBalancer: { ingress: loadBalancerIPs.map((ip) => ({ ip })) } },
    },
    ...backend.addresses.map((address, i) => ({
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: { namespace: "red", name: `${name}-${i}`, labels: { "kubernetes.io/service-name": name } },
      addressType: i === 0 ? "IPv4" : "IPv6",
      endpoints: [{ addresses: [address], ...(backend.node !== undefined && { nodeName: backend.node }) }],
      ports: SERVICE_PORTS.map((port) => ({ name: port.name, protocol: port.protocol, port: port.targetPort })),
    })),
  ]);
}

/** The options of each stage of host endpoint policy. */
const STAGES = {
  normal: {},
  forward: { applyOnForward: true },
  "pre-dnat": { applyOnForward: true, preDNAT: true },
  untracked: { applyOnForward: true, doNotTrack: true },
} as const;

/** The port of the agents' own VXLAN devices. {@link VXLAN_PORT} has a listener instead. */
const OVERLAY_PORT = 8472;

/** Generates the Nodes, backend pods, host endpoints, their policies, the agents' settings and the IP pools. */
export function randomHostResources(choices: Choices, withUntracked: boolean, withOverlay: boolean): Resource[] {
  const stages = ["normal", "forward", "pre-dnat", ...(withUntracked ? (["untracked"] as const) : [])] as const;
  const natOutgoing = choices.chance(0.4);
  const tunnelAddresses = (i: number): Record<string, string> => ({
    "projectcalico.org/IPv4VXLANTunnelAddr": `10.65.255.${i + 1}`,
    "projectcalico.org/IPv6VXLANTunnelAddr": `fd65::ff:${i + 1}`,
  });
  return [
    ...hostResources().map((node, i) =>
      withOverlay ? { ...node, metadata: { ...node.metadata, annotations: tunnelAddresses(i) } } : node,
    ),
    ...BACKEND_PODS.map(({ name, node = "", addresses: ips }) => {
      const ports = SERVICE_PORTS.map(({ protocol, targetPort }) => ({ protocol, containerPort: targetPort }));
      const labels = { ...randomLabels(choices, POD_LABELS), backend: "" };
      return runningPod({ namespace: "red", name: name.slice("red/".length), labels, node, ips, ports });
    }),
    ...POD_CIDRS.map((cidr, i) =>
      calico("IPPool", `pool-${i}`, { cidr, natOutgoing, vxlanMode: withOverlay ? "Always" : "Never" }),
    ),
    ...NODES.flatMap(({ name: node, addresses }) =>
      choices.pick([[], ["eth0"], ["eth0"], ["*"], ["*"], ["eth0", "*"], ["lo", "*"]]).map((interfaceName) => {
        const profiles = choices.chance(0.7) ? ["projectcalico-default-allow"] : [];
        const spec = { node, interfaceName, profiles, ...(interfaceName === "eth0" && { expectedIPs: addresses }) };
        return calico("HostEndpoint", `${node}-${interfaceName === "*" ? "all" : interfaceName}`, spec, { host: node });
      }),
    ),
    calico("Tier", "hosts", { order: 0.5, defaultAction: choices.pick(["Pass", "Pass", "Deny"]) }),
    backendPolicy(choices),
    ...(withOverlay && choices.chance(0.6) ? [outerPacketPolicy(choices)] : []),
    ...stages.flatMap((stage) => (stage === "untracked" || choices.chance(0.7) ? hostPolicy(choices, stage) : [])),
    calico("FelixConfiguration", "default", {
      ...randomSettings(choices),
      vxlanPort: OVERLAY_PORT,
      routeSource: "WorkloadIPs",
    }),
    ...(choices.chance(0.6)
      ? [calico("FelixConfiguration", `node.${choices.pick(NODES).name}`, randomSettings(choices))]
      : []),
  ];
}

/** Generates a policy whose verdict depends on whether a connection was masqueraded. */
function backendPolicy(choices: Choices): Resource {
  const ingress = [0, 1].map((i) => {
    const nodes = ["192.0.2.0/30", "2001:db8::/126"][i];
    const source = { [choices.pick(["nets", "notNets"])]: [choices.pick([nodes, POD_CIDRS[i]])] };
    return { action: "Deny", protocol: choices.pick(["TCP", "UDP"]), source };
  });
  const spec = { tier: "hosts", selector: "has(backend)", ingress: [...ingress, { action: "Pass" }] };
  return calico("GlobalNetworkPolicy", "backends", spec);
}

/** Generates a policy that closes the overlay in one direction and IP family. */
function outerPacketPolicy(choices: Choices): Resource {
  const rule = {
    action: "Deny",
    ipVersion: choices.pick([4, 6]),
    protocol: "UDP",
    destination: { ports: [OVERLAY_PORT] },
  };
  const selector = `host == '${choices.pick(NODES).name}'`;
  return calico("GlobalNetworkPolicy", "outer", {
    tier: "hosts",
    order: 1,
    selector,
    ingress: [rule],
    ...STAGES["pre-dnat"],
  });
}

function hostPolicy(choices: Choices, stage: keyof typeof STAGES): Resource {
  const rules = (): object[] => Array.from({ length: choices.between(2, 5) }, () => hostRule(choices));
  const isIngressOnly = stage === "pre-dnat";
  return calico("GlobalNetworkPolicy", `hosts-${stage}`, {
    tier: "hosts",
    selector: choices.chance(0.7) ? "has(host)" : `host == '${choices.pick(NODES).name}'`,
    types: isIngressOnly ? ["Ingress"] : ["Ingress", "Egress"],
    ingress: rules(),
    ...(!isIngressOnly && { egress: rules() }),
    ...STAGES[stage],
  });
}

/** Generates a rule that can tell a packet before DNAT or SNAT from the same packet after it. */
function hostRule(choices: Choices): object {
  const i = choices.below(2);
  const machines = [...NODES, OUTSIDE].map(({ addresses }) => `${addresses[i]}/${i === 0 ? 32 : 128}`);
  const sources = [...machines, POD_CIDRS[i]];
  const protocol = choices.maybe(0.6, () => choices.pick(["TCP", "UDP", "UDP"]));
  const ports =
    protocol &&
    choices.maybe(0.8, () => choices.some([53, 80, 81, 443, VXLAN_PORT, OVERLAY_PORT, "30000:30099"], 1, 3));
  const nets = choices.maybe(ports ? 0.2 : 0.6, () =>
    choices.some([...sources, SERVICE_CIDRS[i], EXTERNAL_CIDRS[i]], 1, 3),
  );
  return definedFields({
    action: choices.pick(["Allow", "Allow", "Deny", "Deny", "Pass"]),
    protocol,
    source: choices.maybe(ports || nets ? 0.3 : 1, () => ({ nets: choices.some(sources, 1, 2) })),
    destination: definedFields({ nets, ports }),
  });
}

function randomSettings(choices: Choices): object {
  const failsafes = (): object[] =>
    choices.some(SERVICE_PORTS, 1, 2).map(({ protocol, port, targetPort }) => {
      const net = choices.maybe(0.3, () => choices.pick([...POD_CIDRS, "192.0.2.0/29"]));
      return definedFields({ protocol, port: choices.pick([port, targetPort, targetPort]), net });
    });
  return {
    failsafeInboundHostPorts: failsafes(),
    failsafeOutboundHostPorts: [{ protocol: "TCP", port: SYNC_PORT }, ...failsafes()],
    defaultEndpointToHostAction: choices.pick(["Accept", "Return", "Drop"]),
    allowVXLANPacketsFromWorkloads: choices.chance(0.3),
  };
}
