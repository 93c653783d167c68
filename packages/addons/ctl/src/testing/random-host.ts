import type { Resource } from "@bulrush/model";
import { randomSpec, type Vocabulary } from "@bulrush/model/testing";
import { Choices } from "@bulrush/testkit";

/** Returns a random number in [0, 1). */
type Random = () => number;

/** Addresses of the flow sources and destinations: the local host, its pods, and remote peers. */
export const ADDRESSES = {
  host: "192.168.0.1",
  "x/a": "10.0.0.1",
  "x/b": "10.0.0.2",
  "x/far": "10.0.1.1",
  other: "192.168.0.2",
  outside: "8.8.8.8",
} as const;

export type PeerName = keyof typeof ADDRESSES;

/** The host endpoint configurations to test: none, a named interface, all interfaces, or both. */
export const HOST_ENDPOINT_LAYOUTS = ["none", "eth0", "all interfaces", "both"] as const;

export type HostEndpointLayout = (typeof HOST_ENDPOINT_LAYOUTS)[number];

const CALICO = "projectcalico.org/v3";

function pick<T>(random: Random, list: readonly T[]): T {
  return list[Math.floor(random() * list.length)] as T;
}

function node(name: string, address: string): Resource {
  const status = { addresses: [{ type: "InternalIP", address }] };
  return { apiVersion: "v1", kind: "Node", metadata: { name }, status };
}

function pod(end: "x/a" | "x/b" | "x/far", nodeName: string): Resource {
  const name = end.slice(2);
  const ip = ADDRESSES[end];
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace: "x", labels: { app: name, ...(nodeName === "host" && { kind: "pod" }) } },
    spec: { nodeName, containers: [{ name: "c" }] },
    status: { phase: "Running", podIP: ip, podIPs: [{ ip }] },
  };
}

function hostEndpoint(random: Random, interfaceName: string): Resource {
  const name = interfaceName === "*" ? "all" : interfaceName;
  return {
    apiVersion: CALICO,
    kind: "HostEndpoint",
    metadata: { name, labels: { hep: name, kind: "host" } },
    spec: {
      node: "host",
      interfaceName,
      // `bulrushctl explain` selects a host endpoint by IP address, so only the host endpoint for the named interface
      // gets an address.
      ...(interfaceName !== "*" && { expectedIPs: [ADDRESSES.host] }),
      profiles: random() < 0.5 ? ["projectcalico-default-allow"] : [],
    },
  };
}

const NETS = ["8.0.0.0/8", "10.0.0.0/24", "10.0.0.1/32", "192.168.0.0/24", "10.0.1.1/32"];
const PEERS = ["app == 'a'", "kind == 'pod'", "set == 's'", "kind == 'host'", "app in {'b', 'far'}"];

const POLICIES: Vocabulary = {
  values: {
    tier: ["default", "first", "second"],
    order: [1, 5],
    "spec.selector": ["kind == 'host'", "kind == 'host'", "hep == 'all'", "app == 'a'", "kind == 'pod'"],
    action: ["Allow", "Allow", "Deny", "Pass", "Log"],
    protocol: ["TCP", "UDP", "SCTP"],
    selector: PEERS,
    namespaceSelector: ["all()", "global()"],
    serviceAccountSelector: ["all()"],
    nets: NETS,
    ports: [80, "80:90", 443, 22, 53],
    stagedAction: ["Set"],
  },
  chances: {
    "*": 0.04,
    ...Object.fromEntries(["tier", "spec.selector", "types", "source", "destination"].map((name) => [name, 1])),
    ...Object.fromEntries(["ingress", "egress", "order"].map((name) => [name, 0.75])),
    applyOnForward: 0.55,
    doNotTrack: 0.25,
    preDNAT: 0.25,
    protocol: 0.5,
    ports: 0.2,
    notPorts: 0.1,
    nets: 0.12,
    selector: 0.12,
  },
  maxLength: 3,
};

function policy(random: Random, name: string): Resource {
  const kind = random() < 0.1 ? "StagedGlobalNetworkPolicy" : "GlobalNetworkPolicy";
  return { apiVersion: CALICO, kind, metadata: { name }, spec: randomSpec(new Choices(random), kind, POLICIES) };
}

/** Generates a node "host" with two pods and random policies of every stage, plus a remote pod without policy. */
export function randomHost(random: Random, layout: HostEndpointLayout): Resource[] {
  const named = layout === "eth0" || layout === "both" ? [hostEndpoint(random, "eth0")] : [];
  const wildcard = layout === "all interfaces" || layout === "both" ? [hostEndpoint(random, "*")] : [];
  const tier = (name: string, order: number): Resource => ({
    apiVersion: CALICO,
    kind: "Tier",
    metadata: { name },
    spec: { order, defaultAction: pick(random, ["Deny", "Pass"]) },
  });
  const policies = Array.from({ length: 1 + Math.floor(random() * 6) }, (_, i) => policy(random, `p${i}`));
  return [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: "x" } },
    node("host", ADDRESSES.host),
    node("other", ADDRESSES.other),
    pod("x/a", "host"),
    pod("x/b", "host"),
    pod("x/far", "other"),
    {
      apiVersion: CALICO,
      kind: "GlobalNetworkSet",
      metadata: { name: "s", labels: { set: "s" } },
      spec: { nets: ["8.8.0.0/16", "10.0.1.0/24"] },
    },
    ...named,
    ...wildcard,
    tier("first", 1),
    tier("second", 2),
    ...policies,
  ];
}
