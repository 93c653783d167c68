/**
 * Turns each Service that differs between two states into destinations, so that a flow to one of its ports can have
 * another backend, target port and source address in each state.
 */
import { type Family, formatAddress, parseAddress } from "@bulrush/ip";
import { NAMESPACE_LABEL, sameValue, serviceAddresses, type ServiceResource, type ServiceUse } from "@bulrush/model";
import { endAddresses, type Flow, knownEnds, Services, StoredServices, translations } from "@bulrush/verdict";
import type { Traffic } from "../classes/traffic-set.ts";
import type { Cluster } from "./cluster.ts";
import { Distinctions } from "./distinctions.ts";
import { possibleEnd, type Route, type Version, versionOf } from "./ends.ts";
import { ANY_NODE } from "./open-state.ts";
import { type Party, partyOf } from "./parties.ts";
import type { PodFacts } from "./possible.ts";

/** Stands for the other nodes if the input has none. Its address is one that the fewest rules list. */
const UNKNOWN_NODE = "";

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
  readonly ports: readonly (NonNullable<NonNullable<ServiceResource["spec"]>["ports"]>[number] | undefined)[];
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

/** A way to a backend. Ways with equal keys are alike. `isRelayed` is set if another node masquerades the client. */
type Path = Backend & { readonly key: string; readonly route: Route; readonly isRelayed: boolean };

/**
 * Yields the destinations to compare, with the kind of address at which clients reach each.
 *
 * Each path that only one state has is paired with a path of the other state. If no pair differs for a client, both
 * states therefore give it the same set of verdicts.
 *
 * @param hosts The known hosts, whose nodes a load balancer can choose.
 */
export function* changedServices(
  cluster: Cluster,
  hosts: readonly Party[],
  family: Family,
): Generator<readonly [Party, ServiceUse]> {
  const resolvers = cluster.states.map(({ state, updates }) => new Services(state, knownEnds(state, updates), updates));
  const nodes = hosts.flatMap(({ ends }) => ends.slice(0, 2).flatMap((end) => versionOf(end).node ?? []));
  for (const frontend of changedFrontends(cluster)) {
    const { name, use, ip, services, ports } = frontend;
    const find = (version?: Family): Backend[][] =>
      resolvers.map((it, i) => backendsOf(cluster, it, frontend, i, version));
    const isPartial = find().flat().length === 0;
    const found = isPartial ? selectedPods(frontend) : find(family);
    // With internalTrafficPolicy Local, only the nodes of backends are served. Restricting only the state that serves
    // fewer nodes puts a client whose node is unknown where the states differ.
    const served = found.map((all, i) =>
      use === "clusterIps" && services[i]?.spec?.internalTrafficPolicy === "Local"
        ? all.map(({ node = "" }) => node)
        : undefined,
    );
    const narrower = served.findLastIndex((own, i) => own && (served[1 - i]?.some((it) => !own.includes(it)) ?? true));
    const [old = [], next = []] = found.map((backends, index) =>
      pathsOf(cluster, frontend, index, backends, {
        hosts: nodes,
        local: index === narrower ? served[index] : undefined,
        family,
      }),
    );
    const only = (own: Path[], other: Path[]): Path[] => own.filter(({ key }) => !other.some((it) => it.key === key));
    const gone = only(old, next);
    const added = only(next, old);
    const pairs = [
      ...added.map((path) => [gone[0] ?? old[0], path]),
      ...gone.slice(added.length > 0 ? 1 : 0).map((path) => [path, added[0] ?? next[0]]),
    ];
    for (const pair of pairs) {
      // The flows of a pod that is added or removed are listed for the pod.
      if (
        services.every(Boolean) &&
        pair.every((path) => path === undefined || path.isUnmatched) &&
        !pair.every(Boolean)
      )
        continue;
      const facts = pair.map((path) => path?.facts);
      const possible = cluster.possible({ kind: "pod", namespace: name.replace(/\/.*/, ""), facts, isPartial });
      const versions = pair.map((path, index): Version | undefined => {
        if (path === undefined) return undefined;
        const { to = "", node = ANY_NODE, route } = path;
        const address = parseAddress(to);
        const pod = possibleEnd(cluster.states, possible, node).versions[index];
        const other = { hosts: [], resolve: () => (address ? { address: to } : { domain: to.replace(/\.$/, "") }) };
        return { ...(pod ?? other), addresses: address ? [address] : [], route };
      });
      const { protocol, port } = ports.find(Boolean) ?? {};
      const traffic = port && { protocol: (protocol || "TCP").toLowerCase(), ports: [{ first: port, last: port }] };
      const isRelayed = pair.every(Boolean) && pair.some((path) => path?.isRelayed);
      const title = `service:${name}${ip ? ` at ${ip}` : ""}${isRelayed ? " through another node" : ""}`;
      yield [partyOf([{ name: title, versions, possible, ...(traffic && { traffic: traffic as Traffic }) }], 0), use];
    }
  }
}

function* changedFrontends({ states }: Cluster): Generator<Frontend> {
  const stored = states.map(({ updates }) => new StoredServices(updates));
  for (const name of new Set(stored.flatMap(({ services }) => [...services.keys()]))) {
    const [old, next] = stored.map(({ services, slices }) => [services.get(name), slices.get(name)]);
    if (sameValue(old, next)) continue;
    const all = stored.map(({ services }) => services.get(name));
    const listed = all.flatMap((it, index) => (it?.spec?.ports ?? []).map((port) => ({ port, index })));
    const groups = Map.groupBy(listed, ({ port }) => `${port.protocol || "TCP"} ${port.port}`);
    for (const group of groups.size > 0 ? groups.values() : [[]]) {
      const ports = all.map((_, index) => group.find((it) => it.index === index)?.port);
      const frontend = (
        use: ServiceUse,
        has: (spec: NonNullable<ServiceResource["spec"]>) => unknown,
        ip?: string,
      ): Frontend => {
        const hasPort = (i: number): boolean =>
          !!ports[i] || group.length === 0 || all[i]?.spec?.type === "ExternalName";
        return {
          name,
          use,
          ip,
          ports,
          services: all.map((it, i) => (it?.spec && hasPort(i) && has(it.spec) ? it : undefined)),
        };
      };
      // Pods reach the backends directly too, so a cluster IP or port that comes or goes opens and closes nothing.
      const internal = frontend("clusterIps", () => true);
      if (internal.services.every(Boolean)) yield internal;
      yield frontend("loadBalancerIps", ({ type }) => type === "LoadBalancer");
      if (all.some((it) => it?.spec?.type === "NodePort") || ports.every((it) => it?.nodePort))
        yield frontend("nodePorts", ({ type }) => type === "NodePort" || type === "LoadBalancer");
      for (const ip of new Set(all.flatMap((it) => it?.spec?.externalIPs ?? [])))
        yield frontend("externalIps", ({ externalIPs }) => externalIPs?.includes(ip), ip);
    }
  }
}

/** Returns the backends that `explain` finds in one state. */
function backendsOf(
  { states, pods }: Cluster,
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
  return (targets && "flows" in targets ? targets.flows : []).map(({ to, original, port, aliases }) => {
    const { workload = "", hostname: node } = states[index]?.state.endpointsWithAddress(String(to))[0]?.id ?? {};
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
    const labels = new Map([...selector, [NAMESPACE_LABEL, name.replace(/\/.*/, "")]]);
    return [
      { facts: { labels, ports: named } as PodFacts, port: named[0]?.port ?? Number(target), isTranslated: true },
    ];
  });
}

/** Returns the distinct ways from a frontend to its backends in one state. */
function pathsOf(
  cluster: Cluster,
  { use, ip, services, ports }: Frontend,
  index: number,
  backends: readonly Backend[],
  { hosts, local, family }: { hosts: readonly string[]; local: Route["nodes"]; family: Family },
): Path[] {
  const service = services[index];
  const state = cluster.states[index]?.state;
  if (service === undefined || state === undefined) return [];
  // The cluster keeps an address or node port that a manifest leaves out.
  const addresses = ip ? [ip] : [service, ...services].flatMap((it) => (it ? serviceAddresses(it, use) : []));
  const address = addresses.find((text) => parseAddress(text)?.family === family);
  const port = [ports[index], ...ports].map((it) => (use === "nodePorts" ? it?.nodePort : it?.port)).find(Boolean);
  const asNode = (name: string | undefined) => ({
    host: name === undefined ? name : { name },
    workload: undefined,
    address: undefined,
  });
  const relays = [...new Set(hosts)].filter((node) => endAddresses(state, asNode(node))[family]);
  const paths = backends.flatMap((backend): Path[] => {
    const { to, node, facts, port: targetPort, aliases, isTranslated } = backend;
    const path = (entry: unknown, apply: Route["apply"], isRelayed = false): Path => {
      const place = node && state.hostEndpointIds(node).length > 0 ? node : "";
      const key = JSON.stringify([
        facts ? [[...facts.labels], place] : to,
        targetPort,
        isTranslated && [address, port],
        entry,
      ]);
      return {
        ...backend,
        key,
        isRelayed,
        route: { port: targetPort, nodes: local, apply },
      };
    };
    if (use === "clusterIps")
      return [
        path(local, (flow, { isHost = false }) => ({
          ...flow,
          ...(aliases && { aliases }),
          ...(isTranslated && { original: { address, port, masquerade: isHost } }),
        })),
      ];
    const others = relays.filter((it) => it !== node);
    return [node, ...(others.length > 0 ? others : [UNKNOWN_NODE])].flatMap((entry) =>
      translations(service, { use: "nodePorts", node: entry }, undefined, asNode(node), []).map((translation) => {
        if (entry !== UNKNOWN_NODE)
          return path(
            entry !== node && entry,
            (flow) => ({ ...flow, original: { address, port, ...translation } }),
            entry !== node,
          );
        const [unlisted] = cluster.networksFor(new Distinctions(cluster.rules, "src"), family);
        return path(
          entry,
          (flow) => ({ ...flow, ...(unlisted && { source: { address: formatAddress(unlisted.address) } }) }),
          true,
        );
      }),
    );
  });
  return [...new Map(paths.map((it) => [it.key, it])).values()];
}
