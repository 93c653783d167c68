import { containsCidr } from "@bulrush/ip";
import type { NodeResource, ServiceResource } from "@bulrush/model";
import type { DomainTarget, ResolversUpdate } from "@bulrush/proto";
import { entriesOf, resourcesOf, type View } from "./contents.ts";
import { mustCidr } from "./items.ts";
import { addressesOfNode, serviceNets } from "./sets.ts";

const withoutLength = (net: string): string => net.replace(/\/.*/, "");
const sortedUnique = (list: readonly string[]): string[] => [...new Set(list)].sort();

/** Computes the targets and resolvers of a host that has domain name rules. All addresses must be canonical. */
export function expectedDomainTargets({ contents, config }: View): {
  domainTargets: Map<string, DomainTarget>;
  resolvers: ResolversUpdate | undefined;
} {
  const pods = entriesOf(contents, "WorkloadEndpoint").map(([, { labels, ipv4_nets, ipv6_nets }]) => ({
    labels,
    addresses: [...ipv4_nets, ...ipv6_nets].map(withoutLength),
  }));
  const nodes = resourcesOf(contents, "Node").map(([, value]) => value as NodeResource);
  const services = resourcesOf(contents, "KubernetesService").map(([{ name, namespace }, value]) => {
    const { spec, status } = value as ServiceResource;
    const terms = Object.entries(spec?.selector ?? {});
    return {
      id: `${namespace}/${name}`,
      clusterIps: (spec?.clusterIPs ?? []).filter((ip) => ip !== "None"),
      ingressIps: (status?.loadBalancer?.ingress ?? []).flatMap(({ ip, ipMode }) =>
        ip && ipMode !== "Proxy" ? ip : [],
      ),
      backends: pods
        .filter(({ labels }) => labels.get("projectcalico.org/namespace") === namespace)
        .filter(({ labels }) => terms.length > 0 && terms.every(([label, text]) => labels.get(label) === text))
        .flatMap(({ addresses }) => addresses),
    };
  });

  // Later entries overwrite earlier ones.
  const domainTargets = new Map<string, DomainTarget>();
  for (const [{ cidr }, { disabled, allowed_uses: uses = [] }] of entriesOf(contents, "IPPool"))
    if (!disabled && (uses.length === 0 || uses.includes("Workload"))) domainTargets.set(cidr, { kind: "pod" });
  for (const cidr of nodes.flatMap(({ status }) => status?.podCIDRs ?? [])) domainTargets.set(cidr, { kind: "pod" });
  const networks = [...domainTargets.keys()].map((text) => mustCidr(text));
  for (const address of pods.flatMap(({ addresses }) => addresses))
    if (!networks.some((network) => containsCidr(network, mustCidr(address))))
      domainTargets.set(address, { kind: "pod" });
  for (const address of nodes.flatMap(addressesOfNode)) domainTargets.set(address, { kind: "node" });
  for (const field of ["ingressIps", "clusterIps"] as const)
    for (const address of services.flatMap((service) => service[field])) {
      const backends = services
        .flatMap((service) => (service[field].includes(address) ? service.backends : []))
        .filter((backend) => backend.includes(":") === address.includes(":"));
      domainTargets.set(address, { kind: "service", backends: sortedUnique(backends) });
    }

  const servers = config.dnsTrustedServers;
  const trusted = services.filter(
    ({ id, clusterIps, ingressIps }) =>
      clusterIps.some((ip) => servers.includes(ip)) ||
      (servers.includes(`k8s-service:${id}`) && clusterIps.length + ingressIps.length > 0),
  );
  const literals = servers.filter((server) => !server.startsWith("k8s-service:"));
  const addresses = sortedUnique([...literals, ...trusted.flatMap(({ clusterIps }) => clusterIps)]);
  const endpoints = sortedUnique(
    trusted.flatMap(({ id, backends }) => [...backends, ...serviceNets(contents, id).map(withoutLength)]),
  );
  return {
    domainTargets,
    resolvers: addresses.length === 0 ? undefined : { msg: "ResolversUpdate", addresses, endpoints },
  };
}
