import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Resource } from "@bulrush/model";
import { Lab } from "../../harness/lab/lab.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { runningPod } from "../../harness/resources.ts";

/** Encapsulation mode and host subnet size of the VXLAN fixture. */
export interface VxlanFixtureOptions {
  readonly vxlanMode: "Always" | "CrossSubnet";
  /** Prefix length of the Node addresses by IP family. It determines whether the hosts share a subnet. */
  readonly subnetBits: { readonly 4: number; readonly 6: number };
}

/** A host's IP addresses, IPAM blocks and VXLAN tunnel addresses. */
interface VxlanHost {
  readonly name: string;
  readonly ip: string;
  readonly ip6: string;
  readonly block: string;
  readonly block6: string;
  /** VXLAN tunnel address, which is the first address of the host's IPAM block. Pods start at the third address. */
  readonly tunnel: string;
  readonly tunnel6: string;
}

export const HOSTS: readonly [VxlanHost, VxlanHost] = [
  {
    name: "host-a",
    ip: "192.0.2.1",
    ip6: "2001:db8::1",
    block: "10.65.1.0/29",
    block6: "fd65:0:0:1::/125",
    tunnel: "10.65.1.0",
    tunnel6: "fd65:0:0:1::",
  },
  {
    name: "host-b",
    ip: "192.0.2.2",
    ip6: "2001:db8::2",
    block: "10.65.2.0/29",
    block6: "fd65:0:0:2::/125",
    tunnel: "10.65.2.0",
    tunnel6: "fd65:0:0:2::",
  },
];

export function calico(kind: string, name: string, spec: unknown): Resource {
  return { apiVersion: "crd.projectcalico.org/v1", kind, metadata: { name }, spec } as Resource;
}

function node(host: VxlanHost, { subnetBits }: VxlanFixtureOptions): Resource {
  const annotations = {
    "projectcalico.org/IPv4Address": `${host.ip}/${subnetBits[4]}`,
    "projectcalico.org/IPv6Address": `${host.ip6}/${subnetBits[6]}`,
    "projectcalico.org/IPv4VXLANTunnelAddr": host.tunnel,
    "projectcalico.org/IPv6VXLANTunnelAddr": host.tunnel6,
  };
  return {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name: host.name, annotations },
    status: { addresses: [host.ip, host.ip6].map((address) => ({ type: "InternalIP", address })) },
  } as Resource;
}

/** Builds a dual-stack pod whose addresses are at `offset` in its host's IPAM blocks. */
function pod(host: VxlanHost, name: string, offset: number, role: string): Resource {
  const ips = [host.tunnel.replace(/0$/, String(offset)), `${host.tunnel6}${offset}`];
  const ports = [
    { containerPort: 80, protocol: "TCP" },
    { containerPort: 53, protocol: "UDP" },
  ];
  return runningPod({ namespace: "world", name, labels: { role }, node: host.name, ips, ports });
}

function block(cidr: string, host: string): Resource {
  return calico("IPAMBlock", cidr.replaceAll(/[.:/]+/g, "-"), {
    cidr,
    affinity: `host:${host}`,
    allocations: [0, null, 0, 0, null, null, null, null],
    unallocated: [1, 4, 5, 6, 7],
    attributes: [{ secondary: { node: host } }],
  });
}

/**
 * Returns the resources for two hosts with IPv4 and IPv6 VXLAN pools. Each host runs a server pod and a client pod.
 * Policy allows only traffic from client pods.
 */
export function vxlanResources(options: VxlanFixtureOptions): Resource[] {
  const policy = {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "clients-only", namespace: "world" },
    spec: {
      podSelector: {},
      policyTypes: ["Ingress"],
      ingress: [{ from: [{ podSelector: { matchLabels: { role: "client" } } }] }],
    },
  } as Resource;
  const { vxlanMode } = options;
  return [
    ...HOSTS.map((host) => node(host, options)),
    { apiVersion: "v1", kind: "Namespace", metadata: { name: "world" } } as Resource,
    calico("IPPool", "pool-v4", { cidr: "10.65.0.0/16", vxlanMode, natOutgoing: false }),
    calico("IPPool", "pool-v6", { cidr: "fd65::/16", vxlanMode, natOutgoing: false }),
    ...HOSTS.flatMap(({ block: block4, block6, name }) => [block(block4, name), block(block6, name)]),
    ...HOSTS.flatMap((host) => [
      pod(host, `server-${host.name}`, 2, "server"),
      pod(host, `client-${host.name}`, 3, "client"),
    ]),
    policy,
  ];
}

/** Starts the two-host VXLAN test cluster and waits until every agent has programmed its policy. */
export async function startVxlanFixture(workDir: string, options: VxlanFixtureOptions): Promise<Lab> {
  const manifestDir = join(workDir, "manifests");
  mkdirSync(manifestDir, { recursive: true });
  writeManifest(join(manifestDir, "world.json"), vxlanResources(options));
  const lab = await Lab.start({ workDir, manifestDir });
  await lab.refresh();
  return lab;
}
