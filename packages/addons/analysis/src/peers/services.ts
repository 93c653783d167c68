/**
 * Turns each Service that differs between two states into destinations, so that a flow to one of its ports can have
 * another backend, target port and source address in each state.
 */
import { type Family, formatAddress, parseAddress } from "@bulrush/ip";
import { NAMESPACE_LABEL, sameValue, serviceAddresses, type ServiceResource, type ServiceUse } from "@bulrush/model";
import {
  endAddresses,
  type Flow,
  knownEnds,
  type ResolvedEnd,
  Services,
  StoredServices,
  translations,
} from "@bulrush/verdict";
import type { Traffic } from "../classes/traffic-set.ts";
import type { AnalyzedCluster } from "./cluster.ts";
import { Distinctions } from "./distinctions.ts";
import { type End, possibleEnd, type ServiceRoute, type Version, versionOf } from "./ends.ts";
import { ANY_NODE } from "./open-state.ts";
import { type Party, partyOf } from "./parties.ts";
import type { PodFacts } from "./possible.ts";

/** Stands for the other nodes if the input has none. Its address is one that the fewest rules list. */
const UNKNOWN_NODE = "";

type ServiceSpec = NonNullable<ServiceResource["spec"]>;
type ServicePort = NonNullable<ServiceSpec["ports"]>[number];

/** One port of a Service at one kind of address. */
interface Frontend {
  /** `namespace/name`. */
  readonly name: string;
  readonly use: ServiceUse;
  /** Set for an external IP, of which a Service can have several. */
  readonly ip?: string | undefined;
  /** The Service in each state, if it has this frontend there. */
  readonly services: readonly (ServiceResource | undefined)[];
  /** The port in each state. An ExternalName or a headless Service may list none. */
  readonly ports: readonly (ServicePort | undefined)[];
}

/** A backend in one state. `to` is its address or domain name; without one, only the labels that select it are known. */
interface Backend extends Pick<Flow, "port" | "aliases"> {
  readonly to?: string;
  readonly node?: string | undefined;
  readonly facts?: PodFacts | undefined;
  /** Whether kube-proxy translates the flow, which it does not for an ExternalName or a headless Service. */
  readonly isTranslated: boolean;
  /** Set if the other state lacks the pod. */
  readonly isUnmatched?: boolean;
}

/** A way from a frontend to a backend. */
interface Path extends Backend {
  /** Equal for paths that policy treats alike. */
  readonly key: string;
  readonly route: ServiceRoute;
  /** Whether a node other than the backend's receives the flow and masquerades the client. */
  readonly isRelayed: boolean;
}

/** The paths to compare, by the index of their state. A state may have none. */
type PathPair = readonly (Path | undefined)[];

interface ChangedService {
  readonly service: Party;
  readonly use: ServiceUse;
}

/**
 * Yields the destinations to compare, with the kind of address at which clients reach each.
 *
 * Each path that only one state has is paired with a path of the other state. If no pair differs for a client, both
 * states therefore give it the same set of verdicts.
 *
 * @param hosts The known hosts, whose nodes a load balancer can choose.
 */
export function* changedServices(
  cluster: AnalyzedCluster,
  hosts: readonly Party[],
  family: Family,
): Generator<ChangedService> {
  const resolvers = cluster.states.map(({ state, updates }) => new Services(state, knownEnds(state, updates), updates));
  const nodes = hosts.flatMap(({ ends }) => ends.slice(0, 2).flatMap((end) => versionOf(end).node ?? []));
  for (const frontend of changedFrontends(cluster)) {
    const findBackends = (ipVersion?: Family): Backend[][] =>
      resolvers.map((resolver, index) => backendsOf(cluster, resolver, frontend, index, ipVersion));
    // If the input has no backend at all, only the labels in the Service's selector are known.
    const isPartial = findBackends().flat().length === 0;
    const backendsByState = isPartial ? selectedPods(frontend) : findBackends(family);
    const served = servedNodes(frontend, backendsByState);
    const [before = [], after = []] = backendsByState.map((backends, index) =>
      pathsOf(cluster, frontend, index, backends, { hosts: nodes, local: served[index], family }),
    );
    for (const pair of pairChangedPaths(before, after)) {
      if (isOnlyPodChange(frontend, pair)) continue;
      const end = serviceEnd(cluster, frontend, pair, isPartial);
      yield { service: partyOf([end], 0), use: frontend.use };
    }
  }
}

/**
 * Returns, for each state, the nodes to which its clients are restricted, if any.
 *
 * With internalTrafficPolicy Local, only the nodes of backends are served. Only the state that serves fewer nodes is
 * restricted, so that a client whose node is unknown counts as being on a node where the states differ.
 */
function servedNodes({ use, services }: Frontend, backendsByState: readonly Backend[][]): ServiceRoute["nodes"][] {
  const served = backendsByState.map((backends, index) => {
    const isLocal = use === "clusterIps" && services[index]?.spec?.internalTrafficPolicy === "Local";
    return isLocal ? backends.map(({ node = "" }) => node) : undefined;
  });
  const narrowerIndex = served.findLastIndex((nodes, index) => {
    if (nodes === undefined) return false;
    const otherNodes = served[1 - index];
    return otherNodes === undefined || otherNodes.some((node) => !nodes.includes(node));
  });
  return served.map((nodes, index) => (index === narrowerIndex ? nodes : undefined));
}

/** Pairs each path that only one state has with a path of the other state, preferably one that also changed. */
function pairChangedPaths(before: readonly Path[], after: readonly Path[]): PathPair[] {
  const removed = pathsNotIn(before, after);
  const added = pathsNotIn(after, before);
  // The first removed path is already the partner of every added one.
  const unpaired = added.length > 0 ? removed.slice(1) : removed;
  return [
    ...added.map((path) => [removed[0] ?? before[0], path]),
    ...unpaired.map((path) => [path, added[0] ?? after[0]]),
  ];
}

function pathsNotIn(paths: readonly Path[], others: readonly Path[]): Path[] {
  return paths.filter(({ key }) => !others.some((other) => other.key === key));
}

/** Returns whether a path comes or goes only because its pod does. Such flows are listed for the pod. */
function isOnlyPodChange({ services }: Frontend, pair: PathPair): boolean {
  if (services.includes(undefined) || !pair.includes(undefined)) return false;
  return pair.every((path) => path === undefined || path.isUnmatched);
}

/** Returns a destination that takes one path of the pair in each state. */
function serviceEnd(cluster: AnalyzedCluster, { name, ip, ports }: Frontend, pair: PathPair, isPartial: boolean): End {
  const facts = pair.map((path) => path?.facts);
  const possible = cluster.possible({ kind: "pod", namespace: namespaceOf(name), facts, isPartial });
  const versions = pair.map((path, index): Version | undefined => {
    if (path === undefined) return undefined;
    const { to = "", node = ANY_NODE, route } = path;
    const address = parseAddress(to);
    const pod = possibleEnd(cluster.states, possible, node).versions[index];
    const external = { hosts: [], resolve: () => (address ? { address: to } : { domain: to.replace(/\.$/, "") }) };
    return { ...(pod ?? external), addresses: address ? [address] : [], route };
  });
  const isRelayed = pair.every(Boolean) && pair.some((path) => path?.isRelayed);
  let title = `service:${name}`;
  if (ip) title += ` at ${ip}`;
  if (isRelayed) title += " through another node";
  const end = { name: title, versions, possible };
  const { protocol, port } = ports.find(Boolean) ?? {};
  if (!port) return end;
  const traffic = { protocol: (protocol || "TCP").toLowerCase(), ports: [{ first: port, last: port }] };
  return { ...end, traffic: traffic as Traffic };
}

function namespaceOf(serviceName: string): string {
  return serviceName.replace(/\/.*/, "");
}

function* changedFrontends({ states }: AnalyzedCluster): Generator<Frontend> {
  const stored = states.map(({ updates }) => new StoredServices(updates));
  const names = new Set(stored.flatMap(({ services }) => [...services.keys()]));
  for (const name of names) {
    const [before, after] = stored.map(({ services, slices }) => [services.get(name), slices.get(name)]);
    if (sameValue(before, after)) continue;
    const versions = stored.map(({ services }) => services.get(name));
    for (const ports of matchPorts(versions)) yield* frontendsOfPort(name, versions, ports);
  }
}

/** Matches the ports of a Service's versions by protocol and number. A Service without ports gets one empty match. */
function matchPorts(versions: Frontend["services"]): Frontend["ports"][] {
  const listed = versions.flatMap((service, index) => (service?.spec?.ports ?? []).map((port) => ({ port, index })));
  const byPort = Map.groupBy(listed, ({ port }) => `${port.protocol || "TCP"} ${port.port}`);
  const groups = byPort.size > 0 ? [...byPort.values()] : [[]];
  return groups.map((group) => versions.map((_, index) => group.find((entry) => entry.index === index)?.port));
}

/** Yields one port of a Service at each kind of address. */
function* frontendsOfPort(name: string, versions: Frontend["services"], ports: Frontend["ports"]): Generator<Frontend> {
  const listsNoPorts = !ports.some(Boolean);
  const versionsWithPort = versions.map((service, index) => {
    const hasPort = ports[index] !== undefined || listsNoPorts || service?.spec?.type === "ExternalName";
    return hasPort ? service : undefined;
  });
  const frontend = (use: ServiceUse, hasAddress: (spec: ServiceSpec) => boolean | undefined, ip?: string): Frontend => {
    const services = versionsWithPort.map((service) =>
      service?.spec && hasAddress(service.spec) ? service : undefined,
    );
    return { name, use, ip, ports, services };
  };

  // Pods reach the backends directly too, so a cluster IP or port that comes or goes opens and closes nothing.
  const internal = frontend("clusterIps", () => true);
  if (internal.services.every(Boolean)) yield internal;
  yield frontend("loadBalancerIps", ({ type }) => type === "LoadBalancer");
  const isNodePortService = versions.some((service) => service?.spec?.type === "NodePort");
  if (isNodePortService || ports.every((port) => port?.nodePort))
    yield frontend("nodePorts", ({ type }) => type === "NodePort" || type === "LoadBalancer");
  const ips = new Set(versions.flatMap((service) => service?.spec?.externalIPs ?? []));
  for (const ip of ips) yield frontend("externalIps", ({ externalIPs }) => externalIPs?.includes(ip), ip);
}

/** Returns the backends that `explain` finds in one state. */
function backendsOf(
  { states, pods }: AnalyzedCluster,
  resolver: Services,
  { name, services, ports }: Frontend,
  index: number,
  ipVersion?: Family,
): Backend[] {
  const [namespace, service] = name.split("/");
  const { protocol, port } = ports.find(Boolean) ?? {};
  const flow = {
    from: undefined,
    to: `${service}.${namespace}.svc.cluster.local`,
    protocol: protocol || "TCP",
    port,
    ipVersion,
  };
  const targets = services[index] && resolver.targetsOf(flow);
  if (!targets || !("flows" in targets)) return [];
  return targets.flows.map(({ to, original, port, aliases }) => {
    const endpoint = states[index]?.state.endpointsWithAddress(String(to))[0];
    const { workload = "", hostname: node } = endpoint?.id ?? {};
    const pod = workload.startsWith(`${namespace}/`) ? pods[index]?.get(workload) : undefined;
    const facts = pod && { labels: pod.labels, ports: pod.ports ?? [] };
    const isUnmatched = pod && !pods.every((all) => all.has(workload));
    return { to, port, aliases, node, facts, isTranslated: original !== undefined, isUnmatched } as Backend;
  });
}

/** Returns, for each state, a pod that the Service selects. A named target port gets a number that rules rarely list. */
function selectedPods({ name, services, ports }: Frontend): Backend[][] {
  return services.map((service, index) => {
    const selector = Object.entries(service?.spec?.selector ?? {});
    const port = ports[index];
    if (selector.length === 0 || port === undefined || service?.spec?.type === "ExternalName") return [];
    const target = port.targetPort || port.port;
    const named = typeof target === "string" ? [{ name: target, protocol: port.protocol || "TCP", port: 1 }] : [];
    const labels = new Map([...selector, [NAMESPACE_LABEL, namespaceOf(name)]]);
    const facts = { labels, ports: named } as PodFacts;
    return [{ facts, port: named[0]?.port ?? Number(target), isTranslated: true }];
  });
}

/** Returns the distinct ways from a frontend to its backends in one state. */
function pathsOf(
  cluster: AnalyzedCluster,
  { use, ip, services, ports }: Frontend,
  index: number,
  backends: readonly Backend[],
  { hosts, local, family }: { hosts: readonly string[]; local: ServiceRoute["nodes"]; family: Family },
): Path[] {
  const service = services[index];
  const state = cluster.states[index]?.state;
  if (service === undefined || state === undefined) return [];
  // The cluster keeps an address or node port that a manifest leaves out.
  const addresses = ip ? [ip] : [service, ...services].flatMap((it) => (it ? serviceAddresses(it, use) : []));
  const address = addresses.find((text) => parseAddress(text)?.family === family);
  const port = [ports[index], ...ports].map((it) => (use === "nodePorts" ? it?.nodePort : it?.port)).find(Boolean);
  const relays = [...new Set(hosts)].filter((node) => endAddresses(state, nodeEnd(node))[family]);
  const original = { address, port };
  const paths = backends.flatMap((backend): Path[] => {
    const { to, node, facts, port: targetPort, isTranslated } = backend;
    // Pods with equal labels are alike, unless host endpoints filter their traffic.
    const protectedNode = node && state.hostEndpointIds(node).length > 0 ? node : "";
    const backendKey = facts ? [[...facts.labels], protectedNode] : to;
    const entries =
      use === "clusterIps"
        ? [clusterIpEntry(backend, original, local)]
        : externalEntries(cluster, service, node, { original, relays, family });
    return entries.map(({ id, apply, isRelayed }) => {
      const key = JSON.stringify([backendKey, targetPort, isTranslated && [address, port], id]);
      return { ...backend, key, isRelayed, route: { port: targetPort, nodes: local, apply } };
    });
  });
  const pathsByKey = new Map(paths.map((path) => [path.key, path]));
  return [...pathsByKey.values()];
}

/** The address and port to which a client sends. */
type ServiceAddress = Pick<NonNullable<Flow["original"]>, "address" | "port">;

/** Where a flow enters a Service, and how it is translated there. */
interface Entry {
  /** A JSON value that tells the entries to one backend apart. */
  readonly id: unknown;
  readonly isRelayed: boolean;
  readonly apply: ServiceRoute["apply"];
}

function clusterIpEntry(
  { aliases, isTranslated }: Backend,
  original: ServiceAddress,
  served: ServiceRoute["nodes"],
): Entry {
  return {
    id: served,
    isRelayed: false,
    apply: (flow, { isHost = false }) => ({
      ...flow,
      ...(aliases && { aliases }),
      ...(isTranslated && { original: { ...original, masquerade: isHost } }),
    }),
  };
}

/** Returns the entries for external clients: at the backend's node, and at each of `relays` that may forward to it. */
function externalEntries(
  cluster: AnalyzedCluster,
  service: ServiceResource,
  backendNode: string | undefined,
  { original, relays, family }: { original: ServiceAddress; relays: readonly string[]; family: Family },
): Entry[] {
  const otherNodes = relays.filter((node) => node !== backendNode);
  if (otherNodes.length === 0) otherNodes.push(UNKNOWN_NODE);
  return [backendNode, ...otherNodes].flatMap((node) => {
    const isRelayed = node !== backendNode;
    const found = translations(service, { use: "nodePorts", node }, undefined, nodeEnd(backendNode), []);
    return found.map((translation): Entry => {
      if (node === UNKNOWN_NODE) return unknownNodeEntry(cluster, family);
      return {
        id: isRelayed && node,
        isRelayed,
        apply: (flow) => ({ ...flow, original: { ...original, ...translation } }),
      };
    });
  });
}

function unknownNodeEntry(cluster: AnalyzedCluster, family: Family): Entry {
  const [unlisted] = cluster.networksFor(new Distinctions(cluster.rules, "src"), family);
  return {
    id: UNKNOWN_NODE,
    isRelayed: true,
    apply: (flow) => ({ ...flow, ...(unlisted && { source: { address: formatAddress(unlisted.address) } }) }),
  };
}

function nodeEnd(name: string | undefined): ResolvedEnd {
  return { host: name === undefined ? undefined : { name }, workload: undefined, address: undefined };
}
