/**
 * Fixture for crash and restart scenarios: a server pod whose NetworkPolicy allows the `friend-*` pods and denies the
 * `stranger-*` pods, with continuous traffic from all of them.
 */
import { join } from "node:path";
import type { Resource } from "@bulrush/model";
import { withNetworkNamespace } from "@bulrush/netlink/testing";
import { type NftConnection, openNftConnection } from "@bulrush/nftables";
import { runningPod } from "../resources.ts";
import type { LabNetwork } from "./network.ts";
import { Lab } from "./lab.ts";
import { WORK_DIR } from "./layout.ts";
import { Traffic, type TrafficFlow, type TrafficKind, type TrafficReport } from "./traffic.ts";
import { writeManifest } from "./write-manifest.ts";

/** A `Lab`, or any other object that exposes the test cluster's virtual network. */
interface HasNetwork {
  readonly network: LabNetwork;
}

const PORTS: Readonly<Record<TrafficKind, number>> = {
  established: 7001,
  connects: 7002,
  datagrams: 7003,
};
/** Deadline for allowed traffic to start flowing. Generous, because the machine may be busy. */
const START_TIMEOUT_MS = 240_000;
const CLIENTS = [
  { name: "friend-near", node: "host-a", ip: "10.65.1.11", label: "friend" },
  { name: "friend-far", node: "host-b", ip: "10.65.2.11", label: "friend" },
  { name: "stranger-near", node: "host-a", ip: "10.65.1.12", label: "stranger" },
  { name: "stranger-far", node: "host-b", ip: "10.65.2.12", label: "stranger" },
] as const;

function pod(name: string, node: string, ip: string, role: string): Resource {
  const ports = Object.values(PORTS).map((containerPort, i) => ({ containerPort, protocol: i === 2 ? "UDP" : "TCP" }));
  // Declare no ports for the server pod, because the traffic generator opens that pod's listeners itself.
  const served = role === "server" ? [] : ports;
  return runningPod({ namespace: "world", name, labels: { role }, node, ips: [ip], ports: served });
}

/** Returns two Nodes, the server and client pods, and the NetworkPolicy that protects the server. */
export function guardedResources(): Resource[] {
  return [
    ...["host-a", "host-b"].map(
      (name, i): Resource => ({
        apiVersion: "v1",
        kind: "Node",
        metadata: { name },
        status: { addresses: [{ type: "InternalIP", address: `192.0.2.${i + 1}` }] },
      }),
    ),
    { apiVersion: "v1", kind: "Namespace", metadata: { name: "world" } },
    pod("server", "host-a", "10.65.1.10", "server"),
    ...CLIENTS.map(({ name, node, ip, label }) => pod(name, node, ip, label)),
    {
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name: "friends-only", namespace: "world" },
      spec: {
        podSelector: { matchLabels: { role: "server" } },
        policyTypes: ["Ingress"],
        ingress: [{ from: [{ podSelector: { matchLabels: { role: "friend" } } }] }],
      },
    },
  ];
}

/** Starts a test cluster with `guardedResources()` and waits until every agent has applied them. */
export async function startGuardedLab(agentEnv: Readonly<Record<string, string>> = {}): Promise<Lab> {
  const manifestDir = join(WORK_DIR, "manifests");
  const file = join(manifestDir, "world.json");
  // Add the NetworkPolicy only after Typha has cached a snapshot. An agent that applies that snapshot without the later
  // deltas then lets denied traffic through, which the test detects.
  writeManifest(
    file,
    guardedResources().filter(({ kind }) => kind !== "NetworkPolicy"),
  );
  const lab = await Lab.start({ workDir: WORK_DIR, manifestDir, agentEnv });
  await lab.refresh();
  writeManifest(file, guardedResources());
  await lab.refresh();
  return lab;
}

/**
 * Starts TCP and UDP traffic from each client to the server, plus `extraFlows`. Names of allowed flows begin with
 * `friend`, and names of denied flows with `stranger`. Waits until the allowed clients' flows deliver.
 */
export async function startGuardedTraffic(lab: HasNetwork, extraFlows: readonly TrafficFlow[] = []): Promise<Traffic> {
  const { network } = lab;
  const server = network.pod("world/server");
  const address = server?.plan.addresses[0];
  if (server === undefined || address === undefined) throw new Error("The lab has no server pod");
  const flows = CLIENTS.flatMap(({ name, label }, i) =>
    (["established", "connects", "datagrams"] as const).map((kind): TrafficFlow => {
      const client = network.pod(`world/${name}`);
      if (client === undefined) throw new Error(`The lab has no pod ${name}`);
      const port = PORTS[kind] + i * 10;
      return { name: `${label} ${name} ${kind}`, kind, from: client.namespace, to: server.namespace, address, port };
    }),
  );
  const traffic = new Traffic([...flows, ...extraFlows]);
  const allowedFlows = flows.map(({ name }) => name).filter((name) => name.startsWith("friend"));
  await traffic.start(allowedFlows, START_TIMEOUT_MS);
  traffic.reset();
  return traffic;
}

/** Throws if a denied flow delivered anything or was never exercised, or an allowed flow paused for over `gapMs`. */
export function checkTraffic(
  reports: readonly TrafficReport[],
  phase: string,
  gapMs: number,
): { longestGapMs: number } {
  let longestGapMs = 0;
  for (const { name, delivered, sent, longestGapMs: gap } of reports) {
    if (name.startsWith("stranger")) {
      if (delivered > 0) throw new Error(`${phase}: denied flow '${name}' delivered ${delivered} of ${sent}`);
      if (sent === 0) throw new Error(`${phase}: denied flow '${name}' sent nothing, so it was not tested`);
      continue;
    }
    longestGapMs = Math.max(longestGapMs, gap);
    if (delivered === 0 || gap > gapMs)
      throw new Error(`${phase}: allowed flow '${name}' paused for ${gap} ms (${delivered} of ${sent} delivered)`);
  }
  return { longestGapMs };
}

/** Returns a host's nftables generation ID, which increases by one with every committed transaction. */
export function nftGeneration(lab: HasNetwork, host: string): number {
  return withNft(lab, host, (nft) => nft.generation());
}

/** Calls `read` with a connection to a host's nftables. */
export function withNft<T>(lab: HasNetwork, host: string, read: (nft: NftConnection) => T): T {
  const namespace = lab.network.host(host)?.namespace;
  if (namespace === undefined) throw new Error(`The lab has no host ${host}`);
  const nft = withNetworkNamespace(namespace.path, openNftConnection);
  try {
    return read(nft);
  } finally {
    nft.close();
  }
}
