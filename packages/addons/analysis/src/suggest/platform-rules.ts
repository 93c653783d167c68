/**
 * The rules that a workload needs because of how Kubernetes works, whatever the record shows.
 *
 * The record has only the clients of the past. Drafted from it alone, a policy cuts off the next pod's DNS, and a
 * webhook refuses the next API server. Guessing who needs such a rule failed for connections that are older than the
 * record, so every workload gets those that apply to it.
 *
 * Each rule comes with examples of its traffic, in the form of flows. Replaying them shows whether another policy denies
 * the traffic on purpose, and whether an applied draft has the rule already.
 */
import { formatList } from "@bulrush/base";
import { formatAddress, outermostCidrs } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import { type FlowPeer, localEnd, type RecordedFlow } from "@bulrush/proto/flows";
import { exampleDnsServer, exampleFlow } from "../replay/example-flows.ts";
import type { Registration } from "../repository/registrations.ts";
import type { Subject } from "./blind-spots.ts";
import { parseNetworks } from "./networks.ts";
import { DNS_PORT, type DraftResolvers } from "./resolvers.ts";
import type { Peers, DraftRule, DraftTraffic } from "./rules.ts";
import type { Surroundings } from "./surroundings.ts";
import { matchesTerms, type Term } from "./workloads.ts";

/** An address that is reserved for documentation, which no real rule names. */
const EXAMPLE_OUTSIDE_ADDRESS = "203.0.113.254";
const EXAMPLE_NAMESPACE = "a-future-namespace";

export interface Platform {
  readonly resolvers: DraftResolvers;
  readonly registrations: readonly Registration[];
  /** Returns false for a flow that a policy other than a draft denies. */
  readonly isAllowed: (flow: RecordedFlow) => boolean;
  /** Returns true for a flow that a Deny rule closes. */
  readonly isClosed: (flow: RecordedFlow) => boolean;
}

/** A rule without its examples, and one of the subject's pods that needs it. */
interface Need extends Omit<DraftRule, "flows"> {
  readonly pod: FlowPeer;
}

export interface PlatformRules {
  readonly rules: readonly DraftRule[];
  /** Describes the traffic that gets no rule, because other policies deny it. */
  readonly denied: readonly string[];
}

/** Returns a subject's rules for DNS and for the API server's calls, without the traffic that other policies deny. */
export function platformRules(subject: Subject, platform: Platform, cluster: Surroundings): PlatformRules {
  const pods = subject.flows.map(localEnd);
  const needs = [
    ...dnsNeeds(pods, platform.resolvers, cluster),
    ...registeredPortNeeds(pods, platform.registrations, cluster),
  ];
  const rules: DraftRule[] = [];
  const denied: string[] = [];
  for (const { pod, ...rule } of needs) {
    const examplesOf = (traffic: DraftTraffic): RecordedFlow[] =>
      examplePeers(rule.peers).map((peer) => exampleFlow(rule.direction, pod, peer, traffic));
    const allowed = rule.traffic.filter((each) => examplesOf(each).every(platform.isAllowed));
    // A policy that allows DNS only over UDP has forgotten TCP, so a port is kept with both, unless a Deny rule says no.
    const onAllowedPorts = rule.traffic.filter(({ port }) => allowed.some((each) => each.port === port));
    const traffic = onAllowedPorts.filter((each) => !examplesOf(each).some(platform.isClosed));
    if (traffic.length > 0) rules.push({ ...rule, traffic, flows: traffic.flatMap(examplesOf) });
    if (traffic.length < rule.traffic.length)
      denied.push(`${subject.workload.name} ${rule.direction === "egress" ? "to" : "from"} ${rule.comment}`);
  }
  return { rules, denied };
}

/** Returns the registered ports of a namespace, as `service:port`, for which the state shows no port of a pod. */
export function unresolvedRegistrations(
  namespace: string,
  registrations: readonly Registration[],
  cluster: Surroundings,
): string[] {
  return registrations
    .filter((each) => each.namespace === namespace && targetPortsOf(each, cluster).length === 0)
    .map(({ service, port }) => `${service}:${port}`);
}

function targetPortsOf({ namespace, service, port }: Registration, { services }: Surroundings): readonly number[] {
  const ports = services.get(`${namespace}/${service}`)?.ports ?? [];
  return ports.find((each) => each.protocol === "tcp" && each.port === port)?.targets ?? [];
}

function dnsNeeds(pods: readonly FlowPeer[], { servers, caches }: DraftResolvers, { nodes }: Surroundings): Need[] {
  const server = findPod(pods, servers.namespace, servers.terms);
  const pod = server ?? pods[0];
  if (pod === undefined) return [];
  const need = (direction: Direction, peers: Peers, ports: readonly number[], who: string): Need => {
    // A resolver repeats a query over TCP when the answer is large.
    const traffic = ports.flatMap((port) => ["tcp", "udp"].map((protocol) => ({ protocol, port })));
    return { pod, direction, peers, traffic, comment: `${who} (DNS)`, reviews: [] };
  };
  if (server !== undefined) {
    const nodeRanges = { blocks: nodes.ranges.map((cidr) => ({ cidr })) };
    return [
      need("ingress", { anyPod: true }, servers.ports, "every pod"),
      need("ingress", nodeRanges, servers.ports, "the ranges of present and future nodes"),
      // The upstream servers are in each node's resolv.conf, and a second one is used only when the first fails.
      need("egress", { anyone: true }, [DNS_PORT], "any upstream resolver"),
    ];
  }
  const serverPods = { namespace: servers.namespace, selectors: [servers.terms] };
  // A cache at a node's own address has another address on each node.
  const isAtNodeAddress = caches.some((address) => nodes.own.has(address));
  const cacheNetworks = outermostCidrs(
    isAtNodeAddress ? [...parseNetworks([...caches, ...nodes.own]), ...nodes.subnets] : parseNetworks(caches),
  );
  const toServers = need("egress", serverPods, servers.ports, servers.service);
  if (cacheNetworks.length === 0) return [toServers];
  const toCache = need("egress", { blocks: cacheNetworks.map((cidr) => ({ cidr })) }, [DNS_PORT], "the node's cache");
  const missesNewNodes = isAtNodeAddress && nodes.subnets.length === 0;
  return [toServers, { ...toCache, reviews: missesNewNodes ? ["nodes"] : [] }];
}

/** The API server's address differs by replica, changes with an upgrade, and may be that of a tunnel or a proxy pod. */
function registeredPortNeeds(
  pods: readonly FlowPeer[],
  registrations: readonly Registration[],
  cluster: Surroundings,
): Need[] {
  const calls = registrations.flatMap((registration) => {
    const { object, namespace } = registration;
    const service = cluster.services.get(`${namespace}/${registration.service}`);
    if (service === undefined || service.terms.length === 0) return [];
    const pod = findPod(pods, namespace, service.terms);
    const targets = targetPortsOf(registration, cluster);
    return pod === undefined ? [] : targets.map((target) => ({ object, pod, target }));
  });
  const [first] = calls;
  if (first === undefined) return [];
  const ports = [...new Set(calls.map(({ target }) => target))].sort((a, b) => a - b);
  const objects = [...new Set(calls.map(({ object }) => object))].sort();
  return [
    {
      pod: first.pod,
      direction: "ingress",
      peers: { anyone: true },
      traffic: ports.map((port) => ({ protocol: "tcp", port })),
      comment: `any address, because the API server calls this port for ${formatList(objects, 2)}`,
      reviews: [],
    },
  ];
}

function findPod(pods: readonly FlowPeer[], namespace: string, terms: readonly Term[]): FlowPeer | undefined {
  return pods.find((pod) => pod.namespace === namespace && matchesTerms(terms, pod.labels ?? {}));
}

function examplePeers(peers: Peers): FlowPeer[] {
  const outside = (address: string): FlowPeer => ({ kind: "external", name: address, address });
  if ("blocks" in peers) return peers.blocks.map(({ cidr }) => outside(formatAddress(cidr)));
  const unnamedPod = { kind: "hidden", name: "", address: "" } as const;
  if ("anyPod" in peers) return [{ ...unnamedPod, namespace: EXAMPLE_NAMESPACE, labels: {}, namespaceLabels: {} }];
  if (!("namespace" in peers)) return [outside(EXAMPLE_OUTSIDE_ADDRESS)];
  return peers.selectors.map((terms) => {
    const labels = Object.fromEntries(terms.map(({ key, values }) => [key, values?.[0] ?? ""]));
    return exampleDnsServer(peers.namespace, labels);
  });
}
