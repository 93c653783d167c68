import { compareStrings, setOrDelete } from "@bulrush/base";
import { contestServices, type Problem, type ServiceClaim } from "@bulrush/convert";
import { type Cidr, CidrTrie, containsCidr, formatCidr, isHostCidr, maskCidr, parseCidr } from "@bulrush/ip";
import {
  type BGPConfigurationResource,
  type EndpointSliceResource,
  formatKey,
  nodeAddresses,
  type NodeResource,
  sameValue,
  serviceAddresses,
  serviceOfSlice,
  type ServiceResource,
  type ServiceUse,
  type Update,
  type ValueOf,
} from "@bulrush/model";

/** The list of advertised ranges for each use of an address. */
const RANGE_LISTS = [
  ["clusterIps", "serviceClusterIPs"],
  ["loadBalancerIps", "serviceLoadBalancerIPs"],
  ["externalIps", "serviceExternalIPs"],
] as const;

/** Bounds the routes that one Service adds to every router. */
const MAX_ADDRESSES_PER_SERVICE = 64;
/** Problems with Service addresses that are reported. The rest are left out. */
const MAX_PROBLEMS = 1000;

interface Slice {
  readonly service: string;
  readonly addressType: string | undefined;
  readonly readyNodes: readonly string[];
}

/** A claim to an address in any advertised range. */
interface Claim extends ServiceClaim {
  readonly id: string;
  readonly address: Cidr;
  /** The ranges for this use that cover the address. Without one, the claim only keeps weaker claims out. */
  readonly ranges: readonly Cidr[];
}

/**
 * Computes the `ServiceAddress` keys from the updates of the `felix` syncer, by the rules in docs/reference/bgp.md.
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
  readonly #nodeNets = new Map<string, readonly Cidr[]>();
  readonly #claimsOf = new Map<string, readonly Claim[]>();
  readonly #claimsTo = new Map<string, Set<Claim>>();
  readonly #advertised = new Map<string, ValueOf["ServiceAddress"]>();
  /** By address, or by Service. */
  readonly #problems = new Map<string, readonly Problem[]>();
  #ranges: readonly { readonly use: ServiceUse; readonly range: Cidr }[] = [];
  #aggregatesLoadBalancers = true;
  /** An index of `#nodeNets`. Undefined while it is out of date. */
  #nodeIndex: CidrTrie<string> | undefined;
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
    const stale = new Set<string>();
    for (const id of this.#staleServices) {
      const before = this.#claimsOf.get(id) ?? [];
      const after = this.#findClaims(id);
      setOrDelete(this.#claimsOf, id, after.length > 0 ? after : undefined);
      for (const claim of [...before, ...after]) {
        const cidr = formatCidr(claim.address);
        const claims = this.#claimsTo.get(cidr) ?? new Set();
        // Claims are compared by identity, so this removes the old ones and adds the new ones.
        if (claims.has(claim)) claims.delete(claim);
        else claims.add(claim);
        setOrDelete(this.#claimsTo, cidr, claims.size > 0 ? claims : undefined);
        stale.add(cidr);
      }
    }
    this.#staleServices = new Set();
    return [...stale].flatMap((cidr) => {
      const before = this.#advertised.get(cidr);
      const value = this.#advertisementOf(this.#ownersOf(cidr));
      if (sameValue(before, value)) return [];
      setOrDelete(this.#advertised, cidr, value);
      const key = { type: "ServiceAddress", cidr } as const;
      const type = updateTypeOf(before, value);
      return { key, path: formatKey(key), value, revision: "", type };
    });
  }

  /** Returns up to 1,000 addresses that are refused to a Service, or contested, as of the last `flush`. */
  problems(): Problem[] {
    return [...this.#problems.values()].flat().slice(0, MAX_PROBLEMS);
  }

  #setService(id: string, service: ServiceResource | undefined): void {
    if (sameValue(this.#services.get(id), service)) return;
    setOrDelete(this.#services, id, service);
    this.#staleServices.add(id);
  }

  #setSlice(path: string, value: EndpointSliceResource | undefined, readyNodes: readonly string[]): void {
    const old = this.#slices.get(path);
    if (old !== undefined) {
      const others = this.#slicesOf.get(old.service)?.filter((slice) => slice !== old);
      setOrDelete(this.#slicesOf, old.service, others?.length ? others : undefined);
      this.#slices.delete(path);
      this.#staleServices.add(old.service);
    }
    const service = value && serviceOfSlice(value);
    if (service === undefined || readyNodes.length === 0) return;
    const slice: Slice = { service, addressType: value?.addressType, readyNodes };
    this.#slices.set(path, slice);
    this.#slicesOf.set(service, [slice].concat(this.#slicesOf.get(service) ?? []));
    this.#staleServices.add(service);
  }

  #setNode(name: string, node: NodeResource | undefined): void {
    const before = this.#nodeNets.get(name) ?? [];
    const after = node === undefined ? [] : [...nodeAddresses(node).hosts, ...parseAll(node.status?.podCIDRs)];
    if (sameValue(before, after)) return;
    setOrDelete(this.#nodeNets, name, node && after);
    this.#nodeIndex = undefined;
    const nets = [...before, ...after];
    const isAffected = ({ address, use }: Claim): boolean =>
      use !== "clusterIps" && nets.some((net) => containsCidr(net, address));
    for (const [id, claims] of this.#claimsOf) if (claims.some(isAffected)) this.#staleServices.add(id);
  }

  #configure(configuration: BGPConfigurationResource | undefined): void {
    const spec = configuration?.spec ?? {};
    this.#aggregatesLoadBalancers = spec.serviceLoadBalancerAggregation !== "Disabled";
    this.#ranges = RANGE_LISTS.flatMap(([use, list]) =>
      parseAll(spec[list]?.map(({ cidr }) => cidr)).map((range) => ({ use, range })),
    );
    for (const id of this.#services.keys()) this.#staleServices.add(id);
  }

  #findClaims(id: string): Claim[] {
    this.#problems.delete(id);
    const service = this.#services.get(id);
    if (service === undefined || this.#ranges.length === 0) return [];
    // kube-proxy ignores headless and ExternalName Services.
    if (serviceAddresses(service, "clusterIps").length === 0) return [];
    const claims = RANGE_LISTS.flatMap(([use]) =>
      parseAll(serviceAddresses(service, use)).flatMap((address) => {
        const covering = this.#ranges.filter(({ range }) => containsCidr(range, address));
        const ranges = covering.flatMap((each) => (each.use === use ? each.range : []));
        return covering.length === 0 ? [] : { id, service, use, address, ranges };
      }),
    );
    if (claims.length > MAX_ADDRESSES_PER_SERVICE)
      this.#problems.set(id, [
        warning(service, `Only the first ${MAX_ADDRESSES_PER_SERVICE} addresses are advertised`),
      ]);
    return claims.slice(0, MAX_ADDRESSES_PER_SERVICE);
  }

  /** Returns the advertised claims that own an address, and records each conflict as a problem. */
  #ownersOf(cidr: string): readonly Claim[] {
    const claims = [...(this.#claimsTo.get(cidr) ?? [])].sort((a, b) => compareStrings(a.id, b.id));
    const address = claims[0]?.address;
    this.#nodeIndex ??= indexNodes(this.#nodeNets);
    const owningNode = address && this.#nodeIndex.lookup(address)?.[1];
    const objectionTo = contestServices(claims, owningNode);
    const advertised = claims.filter(({ ranges }) => ranges.length > 0);
    const owners = advertised.filter((claim) => objectionTo(claim) === undefined);
    const problems = advertised.flatMap((claim) => {
      const objection = objectionTo(claim);
      return objection ? warning(claim.service, `${cidr} ${objection}; it is not advertised for this Service`) : [];
    });
    // Anyone can list an external IP, and a Local Service then changes the route for the others.
    const local = owners.find(({ service, use }) => use === "externalIps" && isLocal(service));
    const other = owners.find(({ service }) => service.metadata.namespace !== local?.service.metadata.namespace);
    if (local && other) problems.push(warning(local.service, `${cidr} is also an address of Service ${other.id}`));
    setOrDelete(this.#problems, cidr, problems.length > 0 ? problems : undefined);
    return owners;
  }

  #advertisementOf(owners: readonly Claim[]): ValueOf["ServiceAddress"] | undefined {
    const local = owners.filter(({ service }) => isLocal(service));
    const nodes = new Set(local.flatMap((claim) => this.#readyNodesOf(claim)));
    nodes.delete("");
    // Any node serves the Cluster policy, so a Local Service decides the nodes of a shared address.
    if (nodes.size > 0) return { nodes: [...nodes].sort(compareStrings) };
    // No aggregate route covers an address that a range names exactly.
    const needsRoute = (claim: Claim): boolean =>
      claim.ranges.some(isHostCidr) ||
      (claim.use === "loadBalancerIps" && !this.#aggregatesLoadBalancers && this.#readyNodesOf(claim).length > 0);
    return owners.some((claim) => !local.includes(claim) && needsRoute(claim)) ? {} : undefined;
  }

  #readyNodesOf({ id, address }: Claim): string[] {
    return (this.#slicesOf.get(id) ?? [])
      .filter(({ addressType }) => addressType === `IPv${address.family}`)
      .flatMap(({ readyNodes }) => readyNodes);
  }
}

function updateTypeOf(before: unknown, after: unknown): Update["type"] {
  if (after === undefined) return "deleted";
  return before === undefined ? "new" : "updated";
}

function parseAll(texts: readonly (string | undefined)[] = []): Cidr[] {
  return texts.flatMap((text) => parseCidr(text ?? "") ?? []).map(maskCidr);
}

function isLocal(service: ServiceResource): boolean {
  return service.spec?.externalTrafficPolicy === "Local";
}

function indexNodes(netsByNode: ReadonlyMap<string, readonly Cidr[]>): CidrTrie<string> {
  const index = new CidrTrie<string>();
  for (const [name, nets] of netsByNode) for (const net of nets) index.set(net, name);
  return index;
}

function warning({ metadata: { namespace = "", name } }: ServiceResource, message: string): Problem {
  return { severity: "warning", kind: "Service", namespace, name, message };
}
