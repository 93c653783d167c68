/**
 * A fixture whose verdicts must hold throughout random policy changes. Policies in the first tier always allow the
 * `friend-*` pods to reach the `vault` pod, and always deny the `spy-*` pods. Network sets with the same labels change
 * and overlap, so the kernel's IP sets alternate between single addresses and CIDRs.
 *
 * Each port range denies the `spy-*` pods with a different form of rule:
 *
 *     71xx  deny `spy`, then allow all      72xx  allow all except `spy`      73xx  allow only `friend`
 */
import { GUARDED_LABEL } from "./vocabulary.ts";
import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import type { Resource } from "@bulrush/model";
import type { Choices } from "@bulrush/testkit";
import type { Lab } from "../lab/lab.ts";
import { Traffic, type TrafficFlow, type TrafficReport } from "../lab/traffic.ts";
import { runningPod } from "../resources.ts";

const NAMESPACE = "guard";
const VAULT_ADDRESSES = ["10.65.9.2", "fd65::9:2"] as const;
const CLIENTS = [
  { name: "friend-near", node: "host-a", addresses: ["10.65.9.10", "fd65::9:10"], guard: "friend" },
  { name: "friend-far", node: "host-b", addresses: ["10.65.9.11", "fd65::9:11"], guard: "friend" },
  { name: "spy-near", node: "host-a", addresses: ["10.65.9.21", "fd65::9:21"], guard: "spy" },
  { name: "spy-far", node: "host-b", addresses: ["10.65.9.22", "fd65::9:22"], guard: "spy" },
] as const;
const NETS = {
  friend: ["10.65.9.10/32", "10.65.9.8/29", "10.65.9.10/31", "fd65::9:10/128", "fd65::9:10/124"],
  spy: ["10.65.9.21/32", "10.65.9.20/30", "10.65.9.16/28", "fd65::9:22/128", "fd65::9:20/124"],
} as const;
const PORTS = [7100, 7200, 7300] as const;

function pod(name: string, node: string, addresses: readonly string[], guard: string): Resource {
  return runningPod({ namespace: NAMESPACE, name, labels: { guard }, node, ips: addresses });
}

function udp(port: number): { protocol: string; destination: { ports: string[] } } {
  return { protocol: "UDP", destination: { ports: [`${port}:${port + 99}`] } };
}

/** Returns the pods and policies whose verdicts must never change, and network sets with randomly chosen CIDRs. */
export function guardResources(choices: Choices): Resource[] {
  const [deny, except, only] = PORTS;
  return [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: NAMESPACE, labels: { [GUARDED_LABEL]: "" } } },
    pod("vault", "host-a", VAULT_ADDRESSES, "vault"),
    ...CLIENTS.map(({ name, node, addresses, guard }) => pod(name, node, addresses, guard)),
    ...(["friend", "spy"] as const).map(
      (guard): Resource => ({
        apiVersion: "projectcalico.org/v3",
        kind: "GlobalNetworkSet",
        metadata: { name: `guard-${guard}`, labels: { guard } },
        spec: { nets: choices.some(NETS[guard], 0, 3) },
      }),
    ),
    { apiVersion: "projectcalico.org/v3", kind: "Tier", metadata: { name: NAMESPACE }, spec: { order: 0 } },
    {
      apiVersion: "projectcalico.org/v3",
      kind: "GlobalNetworkPolicy",
      metadata: { name: "vault" },
      spec: {
        tier: NAMESPACE,
        selector: "guard == 'vault'",
        types: ["Ingress"],
        ingress: [
          { action: "Deny", ...udp(deny), source: { selector: "guard == 'spy'" } },
          { action: "Allow", ...udp(deny) },
          { action: "Allow", ...udp(except), source: { notSelector: "guard == 'spy'" } },
          { action: "Allow", ...udp(only), source: { selector: "guard == 'friend'" } },
        ],
      },
    },
    {
      apiVersion: "projectcalico.org/v3",
      kind: "GlobalNetworkPolicy",
      metadata: { name: "people" },
      spec: {
        tier: NAMESPACE,
        selector: "guard in {'spy', 'friend'}",
        types: ["Egress"],
        egress: [{ action: "Allow" }],
      },
    },
  ];
}

/**
 * Starts continuous IPv4 and IPv6 UDP traffic to the protected pod. Denied clients use every port range, and each
 * allowed client uses one. There are no replies, so flows never become established and policy applies to every
 * datagram. The caller stops the traffic.
 */
export async function startGuardTraffic(lab: Lab): Promise<Traffic> {
  const { network } = lab;
  const vault = must(network.pod(`${NAMESPACE}/vault`), "the vault's pod");
  const flows = CLIENTS.flatMap(({ name, guard }, i) =>
    (guard === "spy" ? PORTS : [PORTS[i]!]).map((port): TrafficFlow => {
      const family = name.endsWith("near") ? 0 : 1;
      return {
        name: `${name} to ${port}`,
        kind: "datagrams",
        from: must(network.pod(`${NAMESPACE}/${name}`), name).namespace,
        to: vault.namespace,
        address: must(parseAddress(VAULT_ADDRESSES[family]), "an address"),
        port: port + i,
      };
    }),
  );
  const traffic = new Traffic(flows);
  await traffic.start(flows.filter(({ name }) => name.startsWith("friend")).map(({ name }) => name));
  traffic.reset();
  return traffic;
}

/** Number of datagrams that may still be in flight when the counters are read. */
const MAX_IN_FLIGHT = 4;

/** Returns a message for each flow that leaked datagrams, lost datagrams, or sent too few to tell. */
export function guardFailures(reports: readonly TrafficReport[]): string[] {
  return reports.flatMap(({ name, sent, delivered }) => {
    if (sent <= MAX_IN_FLIGHT) return [`flow '${name}' sent only ${sent} datagrams`];
    if (name.startsWith("spy"))
      return delivered === 0 ? [] : [`denied flow '${name}' delivered ${delivered} of ${sent} datagrams`];
    return sent - delivered <= MAX_IN_FLIGHT
      ? []
      : [`allowed flow '${name}' lost ${sent - delivered} of ${sent} datagrams`];
  });
}
