import { addMember, assert, removeMember, setOrDelete } from "@bulrush/base";
import { cidrOf, formatAddress, formatCidr, parseAddress } from "@bulrush/ip";
import { type EndpointSliceResource, type ProfileRules, serviceOfSlice, servicesNamedBy } from "@bulrush/model";
import { excessText } from "../graph/config.ts";
import { ReferenceCounts } from "../state/references.ts";
import type { ActiveIpSet } from "./active-ip-set.ts";

interface Slice {
  readonly namespace: string;
  /** The owning service, as `namespace/name`. */
  readonly service: string;
  readonly addresses: readonly string[];
  /** Protocols and ports, such as "tcp:80". */
  readonly ports: readonly string[];
}

interface Namespace {
  readonly services: Map<string, Set<Slice>>;
  /** Number of address and port pairs in all of the namespace's EndpointSlices. */
  cost: number;
  oversized: readonly string[];
}

/**
 * Populates service IP sets from EndpointSlices. Endpoints are included regardless of readiness, so that policy still
 * matches traffic to terminating endpoints. A slice is expanded only on `flush`, and only if a rule uses its service.
 *
 * Invariant: after a flush, each slice that `#sets` lists for an IP set holds one reference per member.
 */
export class ServiceIndex {
  /**
   * The Services with too many backends, whose address-and-port IP sets are left empty. A Service is listed if its
   * namespace exceeds the backend limit and the Service uses more than an equal share of that limit. Only Services
   * that this host's rules name count, because a scoped stream omits the other slices. Each has the reason, with the
   * count at the time when it was listed.
   */
  readonly oversized: Map<string, string> = new Map();
  readonly #maxMembers: number;
  readonly #references = new ReferenceCounts();
  readonly #slices = new Map<string, Slice>();
  readonly #namespaces = new Map<string, Namespace>();
  /** For each Service that a policy rule references: its IP sets, and the EndpointSlices that populate each set. */
  readonly #sets = new Map<string, Map<ActiveIpSet, ReadonlySet<Slice>>>();
  readonly #dirtyServices = new Set<string>();
  readonly #dirtyNamespaces = new Map<string, Namespace>();

  /** @param maxMembers Maximum number of Service backends (address and port pairs) per namespace. */
  constructor(maxMembers: number) {
    this.#maxMembers = maxMembers;
  }

  /** Sets the EndpointSlice identified by `namespace/name`; `undefined` removes it. */
  setSlice(name: string, resource: EndpointSliceResource | undefined): void {
    const old = this.#slices.get(name);
    const next = resource && readSlice(resource);
    setOrDelete(this.#slices, name, next);
    if (next !== undefined) this.#count(next, 1);
    if (old !== undefined) this.#count(old, -1);
  }

  /** Sets the rules of a policy or profile that this host needs. The version that a rollback restores does not count. */
  setRules(id: string, { inbound_rules = [], outbound_rules = [] }: Partial<ProfileRules> = {}): void {
    this.#references.set(id, new Set(servicesNamedBy({ inbound_rules, outbound_rules })), (service) => {
      const name = namespaceOf(service);
      const namespace = this.#namespaces.get(name);
      if (namespace !== undefined) this.#dirtyNamespaces.set(name, namespace);
    });
  }

  /** Returns the addresses in each EndpointSlice of the Service `namespace/name`, as written. */
  sliceAddresses(service: string): (readonly string[])[] {
    const slices = this.#namespaces.get(namespaceOf(service))?.services.get(service) ?? [];
    return Array.from(slices, ({ addresses }) => addresses);
  }

  addSet(set: ActiveIpSet): void {
    const service = serviceOf(set);
    this.#sets.set(service, new Map(this.#sets.get(service)).set(set, new Set()));
    this.#dirtyServices.add(service);
  }

  removeSet(set: ActiveIpSet): void {
    const sets = this.#sets.get(serviceOf(set));
    sets?.delete(set);
    if (sets?.size === 0) this.#sets.delete(serviceOf(set));
  }

  /**
   * Recomputes which Services exceed their share of their namespace's IP set member limit (`oversized`), and returns
   * the Services for which that changed. Call it before `flush`.
   */
  review(): ReadonlySet<string> {
    const changed = new Set<string>();
    for (const [name, namespace] of this.#dirtyNamespaces) {
      const before = new Set(namespace.oversized);
      const reasons = namespace.cost > this.#maxMembers ? this.#findOversized(namespace) : new Map<string, string>();
      namespace.oversized = [...reasons.keys()];
      for (const service of before.symmetricDifference(new Set(namespace.oversized))) {
        setOrDelete(this.oversized, service, reasons.get(service));
        this.#dirtyServices.add(service);
        changed.add(service);
      }
      if (namespace.services.size === 0) this.#namespaces.delete(name);
    }
    this.#dirtyNamespaces.clear();
    return changed;
  }

  flush(): void {
    for (const service of this.#dirtyServices) {
      const sets = this.#sets.get(service);
      if (sets === undefined) continue;
      const slices = this.#namespaces.get(namespaceOf(service))?.services.get(service);
      for (const [set, old] of sets) {
        const withPorts = set.type === "IP_AND_PORT";
        const next = new Set(withPorts && this.oversized.has(service) ? [] : slices);
        for (const slice of next.difference(old)) for (const member of expand(slice, withPorts)) set.add(member);
        for (const slice of old.difference(next)) for (const member of expand(slice, withPorts)) set.remove(member);
        sets.set(set, next);
      }
    }
    this.#dirtyServices.clear();
  }

  #findOversized({ services }: Namespace): Map<string, string> {
    const costs = [...services]
      .filter(([service]) => this.#references.has(service))
      .map(([service, slices]) => ({
        service,
        cost: slices.values().reduce((sum, slice) => sum + sliceCost(slice), 0),
      }));
    const total = costs.reduce((sum, { cost }) => sum + cost, 0);
    if (total <= this.#maxMembers) return new Map();
    const excess = excessText(total, "pairs in the Services of its namespace", this.#maxMembers, "addresses");
    const largest = costs.filter(({ cost }) => cost > this.#maxMembers / costs.length);
    return new Map(
      largest.map(({ service }) => [service, `Service ${service} has too many addresses and ports: ${excess}`]),
    );
  }

  #count(slice: Slice, sign: 1 | -1): void {
    const namespace: Namespace = this.#namespaces.get(slice.namespace) ?? {
      services: new Map(),
      cost: 0,
      oversized: [],
    };
    if (sign > 0) addMember(namespace.services, slice.service, slice);
    else removeMember(namespace.services, slice.service, slice);
    namespace.cost += sign * sliceCost(slice);
    this.#namespaces.set(slice.namespace, namespace);
    this.#dirtyNamespaces.set(slice.namespace, namespace);
    this.#dirtyServices.add(slice.service);
  }
}

function serviceOf({ spec }: ActiveIpSet): string {
  assert(spec.kind === "service", () => `IP set ${spec.id} is not a service IP set`);
  return spec.service;
}

function namespaceOf(service: string): string {
  return service.slice(0, service.indexOf("/"));
}

function sliceCost({ addresses, ports }: Slice): number {
  return addresses.length * ports.length;
}

/** Yields IP set members such as "10.0.0.1,tcp:80" or, without ports, "10.0.0.1/32". */
function* expand(slice: Slice, withPorts: boolean): Iterable<string> {
  for (const text of slice.addresses) {
    const address = parseAddress(text);
    if (address === undefined) continue;
    const canonical = withPorts ? formatAddress(address) : formatCidr(cidrOf(address));
    if (withPorts) for (const port of slice.ports) yield `${canonical},${port}`;
    else yield canonical;
  }
}

/** Extracts the addresses and ports of an EndpointSlice. Returns `undefined` if the slice has no service name label. */
function readSlice(resource: EndpointSliceResource): Slice | undefined {
  const service = serviceOfSlice(resource);
  if (service === undefined) return undefined;
  const ports = new Set<string>();
  for (const port of resource.ports ?? []) {
    const protocol = (port.protocol ?? "TCP").toLowerCase();
    if (port.port === undefined || port.port === null) continue;
    if (protocol === "tcp" || protocol === "udp" || protocol === "sctp") ports.add(`${protocol}:${port.port}`);
  }
  const addresses = (resource.endpoints ?? []).flatMap((endpoint) => endpoint.addresses ?? []);
  return { namespace: namespaceOf(service), service, addresses, ports: [...ports] };
}
