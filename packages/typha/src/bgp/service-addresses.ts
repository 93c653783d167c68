import { compareStrings, setOrDelete } from "@bulrush/base";
import type { Problem } from "@bulrush/convert";
import { type Cidr, CidrTrie, containsCidr, formatCidr, isHostCidr, maskCidr, parseCidr } from "@bulrush/ip";
import {
  type BGPConfigurationResource,
  type EndpointSliceResource,
  formatKey,
  type NodeResource,
  sameValue,
  serviceOfSlice,
  type ServiceResource,
  type Update,
  type ValueOf,
} from "@bulrush/model";

/** The lists of advertised ranges, in order of precedence. Only external IPs are chosen by the Service's author. */
const SOURCES = ["serviceClusterIPs", "serviceLoadBalancerIPs", "serviceExternalIPs"] as const;
type Source = (typeof SOURCES)[number];

/** Bounds the routes that one Service adds to every router. */
const MAX_ADDRESSES_PER_SERVICE = 64;
const MAX_PROBLEMS = 1000;

interface Slice {
  readonly service: string;
  readonly addressType: string | undefined;
  readonly readyNodes: readonly string[];
}

/** A Service's use of an address in an advertised range. */
interface Claim {
  readonly id: string;
  readonly service: ServiceResource;
  readonly source: Source;
  readonly address: Cidr;
  /** Whether a range names exactly this address, which no aggregate route then covers. */
  readonly isListed: boolean;
}

interface NodeIndex {
  readonly byPodCidr: Record<4 | 6, CidrTrie<string>>;
  /** The addresses that nodes report, by `subnetOf`. */
  readonly bySubnet: Map<string, { readonly name: string; readonly net: Cidr }[]>;
}

/**
 * Computes the `ServiceAddress` keys from the updates of the `felix` syncer, by the rules in docs/reference/streams.md.
 * The result depends only on the current objects. While no range is advertised, it only records its inputs.
 *
 * Invariant: after `flush`, `#claimsOf` and `#claimsTo` hold the same claims.
 */
export class ServiceAddresses {
  /** By `namespace/name`. The values are shared with the `felix` cache. */
  readonly #services = new Map<string, ServiceResource>();
  readonly #slices = new Map<string, Slice>();
  readonly #slicesOf = new Map<string, readonly Slice[]>();
  /** The addresses and pod CIDRs of each node. */
  readonly #nodeNets = new Map<string, readonly string[]>();
  readonly #claimsOf = new Map<string, readonly Claim[]>();
  readonly #claimsTo = new Map<string, Set<Claim>>();
  readonly #advertised = new Map<string, ValueOf["ServiceAddress"]>();
  /** By address, or by Service. */
  readonly #problems = new Map<string, readonly Problem[]>();
  #ranges: readonly { readonly source: Source; readonly range: Cidr }[] = [];
  #aggregatesLoadBalancers = true;
  /** An index of `#nodeNets`. Undefined while it is out of date within the advertised ranges. */
  #nodeIndex: NodeIndex | undefined;
  #staleServices = new Set<string>();

  onUpdate({ key, path, value, readyNodes = [] }: Update): void {
    if (key.type !== "Resource") return;
    if (key.kind === "KubernetesService") this.#setService(`${key.namespace}/${key.name}`, value as ServiceResource);
    else if (key.kind === "KubernetesEndpointSlice") this.#setSlice(path, value as EndpointSliceResource, readyNodes);
    else if (key.kind === "Node") this.#setNode(key.name, value as NodeResource);
    else if (key.kind === "BGPConfiguration" && key.name === "default")
      this.#configure(value as BGPConfigurationResource);
  }

  /** Returns the changes since the previous call. */
  flush(): Update[] {
    if (this.#staleServices.size === 0) return [];
    const stale = new Set<string>();
    for (const id of this.#staleServices) {
      const [before, after] = [this.#claimsOf.get(id) ?? [], this.#findClaims(id)];
      setOrDelete(this.#claimsOf, id, after.length > 0 ? after : undefined);
      for (const claim of [...before, ...after]) {
        const cidr = formatCidr(claim.address);
        const claims = this.#claimsTo.get(cidr) ?? new Set();
        if (!claims.delete(claim)) claims.add(claim);
        setOrDelete(this.#claimsTo, cidr, claims.size > 0 ? claims : undefined);
        stale.add(cidr);
      }
    }
    this.#staleServices = new Set();
    return [...stale].flatMap((cidr) => {
      const [before, value] = [this.#advertised.get(cidr), this.#advertisementOf(this.#ownersOf(cidr))];
      if (sameValue(before, value)) return [];
      setOrDelete(this.#advertised, cidr, value);
      const key = { type: "ServiceAddress", cidr } as const;
      const type = value === undefined ? "deleted" : before === undefined ? "new" : "updated";
      return { key, path: formatKey(key), value, revision: "", type };
    });
  }

  /** Returns up to 1,000 addresses that are refused to a Service or Node, as of the last `flush`. */
  problems(): Problem[] {
    return [...this.#problems.values()].flat().slice(0, MAX_PROBLEMS);
  }

  #invalidate(id: string): void {
    if (this.#ranges.length > 0) this.#staleServices.add(id);
  }

  #setService(id: string, service: ServiceResource | undefined): void {
    if (sameValue(this.#services.get(id), service)) return;
    setOrDelete(this.#services, id, service);
    this.#invalidate(id);
  }

  #setSlice(path: string, value: EndpointSliceResource | undefined, readyNodes: readonly string[]): void {
    const old = this.#slices.get(path);
    if (old !== undefined) {
      const others = this.#slicesOf.get(old.service)?.filter((slice) => slice !== old);
      setOrDelete(this.#slicesOf, old.service, others?.length ? others : undefined);
      this.#slices.delete(path);
      this.#invalidate(old.service);
    }
    const service = value && serviceOfSlice(value);
    if (service === undefined || readyNodes.length === 0) return;
    const slice: Slice = { service, addressType: value?.addressType, readyNodes };
    this.#slices.set(path, slice);
    this.#slicesOf.set(service, [slice].concat(this.#slicesOf.get(service) ?? []));
    this.#invalidate(service);
  }

  #setNode(name: string, node: NodeResource | undefined): void {
    const { addresses = [], bgp } = node?.spec ?? {};
    const nets = [...addresses.map(({ address }) => address), bgp?.ipv4Address, bgp?.ipv6Address]
      .flatMap((address) => address?.split("/", 1) ?? [])
      .concat(node?.status?.podCIDRs ?? []);
    const changed = new Set(nets).symmetricDifference(new Set(this.#nodeNets.get(name)));
    setOrDelete(this.#nodeNets, name, node && nets);
    const advertised = parseAll([...changed])
      .map(subnetOf)
      .filter((net) => this.#ranges.some(({ range }) => containsCidr(range, net) || containsCidr(net, range)));
    if (advertised.length === 0) return;
    this.#nodeIndex = undefined;
    for (const [id, claims] of this.#claimsOf)
      if (claims.some(({ address }) => advertised.some((net) => containsCidr(net, address)))) this.#invalidate(id);
  }

  #configure(configuration: BGPConfigurationResource | undefined): void {
    const spec = configuration?.spec ?? {};
    this.#aggregatesLoadBalancers = spec.serviceLoadBalancerAggregation !== "Disabled";
    this.#ranges = SOURCES.flatMap((source) =>
      parseAll(spec[source]?.map(({ cidr }) => cidr)).map((range) => ({ source, range })),
    );
    this.#nodeIndex = undefined;
    for (const id of this.#claimsOf.keys()) this.#staleServices.add(id);
    for (const id of this.#services.keys()) this.#invalidate(id);
  }

  #findClaims(id: string): Claim[] {
    this.#problems.delete(id);
    const service = this.#services.get(id);
    const { clusterIP, clusterIPs = [clusterIP], externalIPs } = service?.spec ?? {};
    const addresses = {
      serviceClusterIPs: parseAll(clusterIPs),
      serviceLoadBalancerIPs: parseAll(service?.status?.loadBalancer?.ingress?.map(({ ip }) => ip)),
      serviceExternalIPs: parseAll(externalIPs),
    };
    // kube-proxy ignores headless and ExternalName Services.
    if (service === undefined || addresses.serviceClusterIPs.length === 0) return [];
    const claims = SOURCES.flatMap((source) =>
      addresses[source].filter(isHostCidr).flatMap((address) => {
        const covering = this.#ranges.filter(({ range }) => containsCidr(range, address));
        const own = covering.filter((each) => each.source === source);
        // An assigned address is defended in every range, but an external IP counts only in its own.
        if ((source === "serviceExternalIPs" ? own : covering).length === 0) return [];
        return { id, service, source, address, isListed: own.some(({ range }) => isHostCidr(range)) };
      }),
    );
    if (claims.length > MAX_ADDRESSES_PER_SERVICE)
      this.#problems.set(id, [
        refusal(service, `Only the first ${MAX_ADDRESSES_PER_SERVICE} addresses are advertised`),
      ]);
    return claims.slice(0, MAX_ADDRESSES_PER_SERVICE);
  }

  /** Returns the claims that may use an address, and records each conflict as a problem. */
  #ownersOf(cidr: string): readonly Claim[] {
    this.#problems.delete(cidr);
    const claims = [...(this.#claimsTo.get(cidr) ?? [])].sort(compareClaims);
    const [first] = claims;
    if (first === undefined) return [];
    const node = this.#nodeAt(first.address);
    const rival = claims.find(({ service }) => service.metadata.namespace !== first.service.metadata.namespace);
    const objectionTo = ({ service, source }: Claim): string | undefined => {
      if (node && !node.yieldsTo.includes(source)) return `is claimed by node ${node.name}`;
      const isForeign = (other: Claim) => other.service.metadata.namespace !== service.metadata.namespace;
      // No object shows who had an external IP first: it can be added to a Service of any age.
      if (rival && first.source === "serviceExternalIPs")
        return `is also an external IP of Service ${(isForeign(first) ? first : rival).id}`;
      // A load balancer controller may give one address to several namespaces.
      const isShared = source === first.source && source === "serviceLoadBalancerIPs";
      return isForeign(first) && !isShared ? `belongs to Service ${first.id}` : undefined;
    };
    const owners: Claim[] = [];
    const problems: Problem[] = [];
    for (const claim of claims.filter((each) => this.#isAdvertised(each))) {
      const objection = objectionTo(claim);
      // A route from every node favors none of the Services that list an external IP.
      const isNeutral = !node && first.source === "serviceExternalIPs" && !isLocal(claim.service);
      if (objection === undefined || isNeutral) owners.push(claim);
      const effect = isNeutral ? "" : "; it is not advertised for this Service";
      if (objection !== undefined) problems.push(refusal(claim.service, `${cidr} ${objection}${effect}`));
    }
    if (node && owners.length > 0) {
      const message = `${cidr} is assigned to Service ${first.id}; the Node's claim does not withdraw its route`;
      problems.push({ severity: "warning", kind: "Node", namespace: "", name: node.name, message });
    }
    if (problems.length > 0) this.#problems.set(cidr, problems);
    return owners;
  }

  #isAdvertised({ source, address }: Claim): boolean {
    return this.#ranges.some((each) => each.source === source && containsCidr(each.range, address));
  }

  /** Returns a node that claims an address, and the kinds of Service address that override its claim. */
  #nodeAt(address: Cidr): { name: string; yieldsTo: readonly Source[] } | undefined {
    this.#nodeIndex ??= indexNodes(this.#nodeNets);
    const podOwner = this.#nodeIndex.byPodCidr[address.family].lookup(address)?.[1];
    if (podOwner !== undefined) return { name: podOwner, yieldsTo: [] };
    const neighbors = this.#nodeIndex.bySubnet.get(formatCidr(subnetOf(address))) ?? [];
    const name = neighbors.find(({ net }) => containsCidr(net, address))?.name;
    if (name === undefined) return undefined;
    // Some load balancers publish real node addresses. Another node in the subnet makes that plausible.
    const isPlausible = neighbors.some((neighbor) => neighbor.name !== name);
    return { name, yieldsTo: isPlausible ? ["serviceClusterIPs"] : ["serviceClusterIPs", "serviceLoadBalancerIPs"] };
  }

  #advertisementOf(owners: readonly Claim[]): ValueOf["ServiceAddress"] | undefined {
    const local = owners.filter(({ service }) => isLocal(service));
    const nodes = new Set(local.flatMap((claim) => this.#readyNodesOf(claim)));
    nodes.delete("");
    // Any node serves the Cluster policy, so a Local Service decides the nodes of a shared address.
    if (nodes.size > 0) return { nodes: [...nodes].sort(compareStrings) };
    const needsRoute = (claim: Claim): boolean =>
      claim.isListed ||
      (claim.source === "serviceLoadBalancerIPs" &&
        !this.#aggregatesLoadBalancers &&
        this.#readyNodesOf(claim).length > 0);
    return owners.some((claim) => !local.includes(claim) && needsRoute(claim)) ? {} : undefined;
  }

  #readyNodesOf({ id, address }: Claim): string[] {
    return (this.#slicesOf.get(id) ?? [])
      .filter(({ addressType }) => addressType === `IPv${address.family}`)
      .flatMap(({ readyNodes }) => readyNodes);
  }
}

function parseAll(texts: readonly (string | undefined)[] = []): Cidr[] {
  return texts.flatMap((text) => parseCidr(text ?? "") ?? []).map(maskCidr);
}

function isLocal(service: ServiceResource): boolean {
  return service.spec?.externalTrafficPolicy === "Local";
}

/** Widens a CIDR to at least its /24 or /64. */
function subnetOf(net: Cidr): Cidr {
  return maskCidr({ ...net, prefixLength: Math.min(net.prefixLength, net.family === 4 ? 24 : 64) });
}

function indexNodes(netsByNode: ReadonlyMap<string, readonly string[]>): NodeIndex {
  const all = [...netsByNode].flatMap(([name, nets]) => parseAll(nets).map((net) => ({ name, net })));
  const byPodCidr = { 4: new CidrTrie<string>(), 6: new CidrTrie<string>() };
  for (const { name, net } of all) if (!isHostCidr(net)) byPodCidr[net.family].set(net, name);
  const addresses = all.filter(({ net }) => isHostCidr(net));
  return { byPodCidr, bySubnet: Map.groupBy(addresses, ({ net }) => formatCidr(subnetOf(net))) };
}

function compareClaims(a: Claim, b: Claim): number {
  return SOURCES.indexOf(a.source) - SOURCES.indexOf(b.source) || compareStrings(a.id, b.id);
}

function refusal({ metadata: { namespace = "", name } }: ServiceResource, message: string): Problem {
  return { severity: "warning", kind: "Service", namespace, name, message };
}
