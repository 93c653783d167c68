/**
 * Finds where pods send their DNS queries. The record alone cannot tell, because a client may have resolved its names
 * before the record began. The cluster's Service and its node-local cache state it, and the record fills in for a user
 * who may not read them.
 */
import type { RecordedFlow } from "@bulrush/proto/flows";
import { CLUSTER_DNS } from "../peers/cluster-dns.ts";
import { isLookup } from "./rules.ts";
import { isLookupAtNode, type KnownState, type Service, type Surroundings } from "./surroundings.ts";
import { matchesTerms, type Term, termsOf } from "./workloads.ts";

export const DNS_PORT = 53;
/** The namespaces in which distributions run cluster DNS. No tenant can create a Service there. */
const SYSTEM_NAMESPACES: readonly string[] = [CLUSTER_DNS.namespace, "openshift-dns"];

/** The pods behind the Service of cluster DNS. */
export interface DnsServers {
  /** `namespace/name` */
  readonly service: string;
  readonly namespace: string;
  readonly terms: readonly Term[];
  /** The ports on which the pods listen, over both UDP and TCP. */
  readonly ports: readonly number[];
}

export interface DraftResolvers {
  readonly servers: DnsServers;
  /** The addresses that a cache has on every node. */
  readonly caches: readonly string[];
  /** Whether neither the state nor the record shows a resolver, so that `servers` is only the convention. */
  readonly isAssumed: boolean;
}

const CONVENTIONAL: DnsServers = {
  service: `${CLUSTER_DNS.namespace}/${CLUSTER_DNS.service}`,
  namespace: CLUSTER_DNS.namespace,
  terms: termsOf([CLUSTER_DNS.label]),
  ports: [DNS_PORT],
};

/** A distribution that chooses another name for the Service keeps the conventional label in its selector. */
const DNS_SERVICES: readonly string[] = [CONVENTIONAL.service, "openshift-dns/dns-default"];

/** @param flows The recorded flows that can be trusted. */
export function findResolvers(
  state: KnownState,
  flows: readonly RecordedFlow[],
  cluster: Surroundings,
): DraftResolvers {
  const lookups = flows.filter((flow) => flow.direction === "egress" && flow.answered > 0 && isLookup(flow));
  const servers = statedServers(cluster) ?? recordedServers(lookups, cluster);
  const statedCaches = state.resources
    .filter(({ resource }) => SYSTEM_NAMESPACES.includes(resource.metadata.namespace ?? ""))
    .flatMap(({ workload }) => workload?.dnsCacheAddresses ?? []);
  const recordedCaches = lookups.filter(isLookupAtNode).map(({ destination }) => destination.address);
  const caches = [...new Set([...statedCaches, ...recordedCaches])].sort();
  return { servers: servers ?? CONVENTIONAL, caches, isAssumed: servers === undefined && caches.length === 0 };
}

function statedServers({ services }: Surroundings): DnsServers | undefined {
  const inSystem = [...services.keys()].filter((name) => SYSTEM_NAMESPACES.includes(namespaceOf(name)));
  const candidates = [CONVENTIONAL.service, ...inSystem.sort()].flatMap(
    (name) => serversOf(name, services.get(name)) ?? [],
  );
  const [labelName, labelValue] = CLUSTER_DNS.label;
  const isConventional = ({ service, terms }: DnsServers): boolean =>
    DNS_SERVICES.includes(service) ||
    terms.some(({ key, values }) => key === labelName && values?.includes(labelValue));
  return candidates.find(isConventional);
}

function recordedServers(lookups: readonly RecordedFlow[], { services }: Surroundings): DnsServers | undefined {
  const isConventional = ({ destination }: RecordedFlow): boolean =>
    destination.namespace === CONVENTIONAL.namespace && matchesTerms(CONVENTIONAL.terms, destination.labels ?? {});
  if (lookups.some(isConventional)) return CONVENTIONAL;
  // A server in the client's own namespace belongs to the application.
  const acrossNamespaces = lookups.filter(({ source, destination }) => source.namespace !== destination.namespace);
  const serviceNames = new Set(acrossNamespaces.flatMap(({ service }) => service?.name ?? []));
  const [name] = serviceNames;
  if (name === undefined || serviceNames.size > 1) return undefined;
  return serversOf(name, services.get(name));
}

function serversOf(name: string, service: Service | undefined): DnsServers | undefined {
  const dns = service?.ports.find(({ protocol, port }) => protocol === "udp" && port === DNS_PORT);
  if (service === undefined || dns === undefined || service.terms.length === 0) return undefined;
  const ports = dns.targets.length > 0 ? dns.targets : [DNS_PORT];
  return { service: name, namespace: namespaceOf(name), terms: service.terms, ports };
}

function namespaceOf(service: string): string {
  return service.slice(0, service.indexOf("/"));
}
