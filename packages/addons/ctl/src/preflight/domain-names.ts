/** Checks that the cluster's DNS setup lets rules with domain names open addresses. */
import { formatList, isNonEmpty } from "@bulrush/base";
import { policyIdText } from "@bulrush/calc";
import { type FelixConfig, loadFelixConfig } from "@bulrush/config";
import { canonicalAddresses, familyOf } from "@bulrush/ip";
import { serviceAddresses, type Update } from "@bulrush/model";
import type { PolicyID } from "@bulrush/proto";
import { Explainer, StoredServices } from "@bulrush/verdict";
import { fail, type PreflightFinding, notChecked, orPass } from "./finding.ts";
import type { ContainerEnv, NodeContainer, PolicyInput } from "./read-cluster.ts";
import { CHART_ENV, defaultLayers } from "./settings.ts";

const SERVICE_PREFIX = "k8s-service:";
const TRUST = "Set FELIX_DNSTRUSTEDSERVERS in the chart value agent.extraEnv to the resolvers that the pods use";

interface PodDns {
  readonly dnsPolicy?: string;
  readonly dnsConfig?: { readonly nameservers?: readonly string[] };
}

/**
 * Returns no finding if no rule has domain names.
 *
 * @param isComplete False for manifests, which need not include the resolver's Service.
 */
export function checkDomainNames(
  input: PolicyInput,
  containers: readonly NodeContainer[],
  agentEnvs: readonly ContainerEnv[],
  isComplete: boolean,
): readonly PreflightFinding[] {
  if (!input.updates.some(hasDomainNames)) return [];
  const layers = defaultLayers(input);
  const settings = loadFelixConfig({ env: agentEnvs[0]?.values ?? CHART_ENV, layers }).values;
  const explainer = new Explainer();
  explainer.update(input.updates);
  const { policies, workloadEndpoints } = explainer.state;
  const hasNames = (id: PolicyID) =>
    policies.get(policyIdText(id))?.policy.outbound_rules.some((rule) => rule.dst_domains);
  const pods = [...workloadEndpoints.values()].flatMap(({ id, endpoint }) =>
    endpoint.tiers.some((tier) => tier.egress_policies.some(hasNames)) ? id.workload : [],
  );
  const literals = canonicalAddresses(settings.DNSTrustedServers);
  const services = settings.DNSTrustedServers.filter((server) => server.startsWith(SERVICE_PREFIX)).map((server) =>
    readService(input.updates, server.slice(SERVICE_PREFIX.length)),
  );
  const trusted = [...literals, ...services.flatMap(({ addresses }) => addresses)];
  const cache = containers.find(({ container }) => container.name === "node-cache");
  const cacheAddresses = canonicalAddresses(/-localip[= ](\S+)/.exec(cache?.commandLine ?? "")?.[1]?.split(",") ?? []);
  // Pods keep using the Service's address if the cache has taken it over.
  const cacheAddress = cacheAddresses.find((each) => trusted.includes(each)) ?? cacheAddresses[0];
  const nameservers = ownNameservers(input);
  const untrusted = pods.filter((pod) => {
    const server = nameservers.get(pod);
    // The node's resolvers are not visible here, but they are not a Service.
    if (server === "node") return literals.length === 0;
    return server !== undefined && ![...trusted, ...cacheAddresses].includes(server);
  });
  const message = `Pods with domain name rules have a dnsPolicy that selects an untrusted resolver: ${formatList(untrusted)}`;
  const clients = pods.filter((pod) => !nameservers.has(pod));
  // Manifests lack the EndpointSlices that a `services` rule matches.
  const endpoints = isComplete && literals.length === 0 ? services.flatMap((service) => service.endpoints) : [];
  const findings = [
    ...services.flatMap((service) => checkService(service, isComplete)),
    ...(untrusted.length > 0 ? [fail(message, TRUST)] : []),
    ...(cacheAddress === undefined
      ? checkQueries(endpoints, clients, explainer)
      : checkCache(cacheAddress, clients, explainer, settings)),
  ];
  return orPass(findings, "The resolvers support rules with domain names. `preflight --node` checks a node's kernel");
}

/** Returns the first nameserver, or "node" for those of the node, of each pod that does not use the cluster's resolver. */
function ownNameservers({ resources }: PolicyInput): Map<string, string> {
  const servers = new Map<string, string>();
  for (const { kind, metadata, spec } of resources.map(({ resource }) => resource)) {
    const { dnsPolicy, dnsConfig } = (kind === "Pod" && (spec as PodDns | undefined)) || {};
    const name = `${metadata.namespace}/${metadata.name}`;
    if (dnsPolicy === "Default") servers.set(name, "node");
    if (dnsPolicy === "None") servers.set(name, canonicalAddresses([String(dnsConfig?.nameservers?.[0])])[0] ?? "");
  }
  return servers;
}

function checkService(
  { name, addresses, endpoints }: ResolverService,
  isComplete: boolean,
): readonly PreflightFinding[] {
  if (addresses.length > 0 && endpoints.length > 0) return [];
  const problem = `Service ${name} ${addresses.length === 0 ? "is missing or has no cluster IP" : "has no endpoints"}`;
  if (!isComplete) return notChecked(`${problem} in the manifests`, "Run the command without -f");
  const remedy = addresses.length === 0 ? TRUST : "Start the pods of the cluster's resolver";
  return [fail(`${problem}, so rules with domain names open no addresses`, remedy)];
}

function hasDomainNames({ value }: Update): boolean {
  if (value === undefined || typeof value !== "object") return false;
  if ("allowedEgressDomains" in value) return isNonEmpty(value.allowedEgressDomains);
  return "outbound_rules" in value && (value.outbound_rules ?? []).some((rule) => isNonEmpty(rule.dst_domains));
}

function readService(updates: readonly Update[], name: string): ResolverService {
  const stored = new StoredServices(updates);
  const service = stored.services.get(name);
  const slices = stored.slices.get(name) ?? stored.selectedBy(name);
  const addresses = service === undefined ? [] : serviceAddresses(service, "clusterIps");
  const endpoints = slices.flatMap((slice) => {
    const port = slice.ports?.find(({ protocol }) => protocol === "UDP")?.port ?? 53;
    const backends = canonicalAddresses((slice.endpoints ?? []).flatMap((each) => each.addresses));
    return backends.map((address) => ({ address, port }));
  });
  return { name, addresses, endpoints };
}

interface ResolverService {
  readonly name: string;
  /** The cluster IPs. */
  readonly addresses: readonly string[];
  readonly endpoints: readonly Resolver[];
}

interface Resolver {
  readonly address: string;
  readonly port: number;
}

/** Returns the pods whose egress policy denies a query to each of the resolvers. */
function deniedPods(resolvers: readonly Resolver[], pods: readonly string[], explainer: Explainer): string[] {
  return pods.filter((workload) =>
    resolvers.every(({ address, port }) => {
      const query = { source: { workload }, destination: { address }, protocol: "udp", port };
      return explainer.explain(query).egress?.verdict === "deny";
    }),
  );
}

function* checkQueries(
  endpoints: readonly Resolver[],
  pods: readonly string[],
  explainer: Explainer,
): Generator<PreflightFinding> {
  const denied = endpoints.length === 0 ? [] : deniedPods(endpoints, pods, explainer);
  if (denied.length > 0)
    yield fail(
      `Pods with domain name rules may not query the cluster's resolver: ${formatList(denied)}`,
      "Allow UDP and TCP port 53 to the resolver, as in deploy/examples/egress-by-name.yaml",
    );
}

/** NodeLocal DNSCache answers on the pod's own node, so a rule that selects the resolver's pods does not allow it. */
function* checkCache(
  address: string,
  pods: readonly string[],
  explainer: Explainer,
  settings: FelixConfig,
): Generator<PreflightFinding> {
  if (settings.DefaultEndpointToHostAction === "DROP")
    yield fail(
      "DefaultEndpointToHostAction drops the queries of all pods to NodeLocal DNSCache",
      "Set FELIX_DEFAULTENDPOINTTOHOSTACTION=ACCEPT, as the chart does",
    );
  const denied = deniedPods([{ address, port: 53 }], pods, explainer);
  if (denied.length > 0)
    yield fail(
      `Pods with domain name rules may not query NodeLocal DNSCache: ${formatList(denied)}`,
      `Allow UDP and TCP port 53 to ${address}/${familyOf(address) === 4 ? 32 : 128}, as in deploy/examples/egress-by-name.yaml`,
    );
}
