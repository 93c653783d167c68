import { type BlockAffinityKey, CALICO_V3, type DatastoreKind, formatKey, lookupKind, parseKey } from "@bulrush/model";
import { canonicalCidr } from "@bulrush/ip";

/** The half-open key range [`key`, `end`), or the single `key` if `end` is undefined. */
export interface KeyRange {
  readonly key: string;
  readonly end: string | undefined;
}

/** The namespace and name of a resource. `namespace` is "" for cluster-scoped kinds. */
export interface NamespacedName {
  readonly namespace: string;
  readonly name: string;
}

const RESOURCES = "/calico/resources/v3/projectcalico.org";
const BLOCKS = "/calico/ipam/v2/assignment/";
const HANDLES = "/calico/ipam/v2/handle/";
const IPAM_CONFIG = "/calico/ipam/v2/config";
/** The key range of both "host" and "virtual" block affinities. No other keys sort between these two prefixes. */
const AFFINITIES: KeyRange = { key: "/calico/ipam/v2/host/", end: "/calico/ipam/v2/virtual0" };

/** The key in which Calico versions before 3.0 record their version. */
export const LEGACY_VERSION_KEY = "/calico/v1/config/CalicoVersion";

/** Returns the range of keys under `prefix`, which must end in "/". The range ends at "0", the next ASCII character. */
export function prefixRange(prefix: string): KeyRange {
  return { key: prefix, end: `${prefix.slice(0, -1)}0` };
}

/** Converts a CIDR to the form used in IPAM resource names by replacing `.`, `:` and `/` with `-`. */
export function cidrToName(cidr: string): string {
  return cidr.replaceAll(/[.:/]/g, "-");
}

function affinityName({ host, cidr }: Pick<BlockAffinityKey, "host" | "cidr">): string {
  return `${host}-${cidrToName(cidr)}`;
}

/** Returns the key prefix and scope of a kind, or undefined for IPAM and Kubernetes-only kinds. */
function resourceLayout(kind: DatastoreKind): { readonly prefix: string; readonly namespaced: boolean } | undefined {
  if (kind.startsWith("IPAM") || kind === "BlockAffinity") return undefined;
  const facts = lookupKind(CALICO_V3, kind);
  return facts && { prefix: `${RESOURCES}/${facts.plural}/`, namespaced: facts.namespaced };
}

/**
 * Returns the key range of a kind, narrowed by namespace and name where the key layout allows. Callers must still
 * filter the results. Returns undefined for a kind that is not stored in etcd.
 */
export function rangeOf(kind: DatastoreKind, { namespace, name }: Partial<NamespacedName> = {}): KeyRange | undefined {
  switch (kind) {
    case "IPAMBlock":
      return prefixRange(BLOCKS);
    case "BlockAffinity":
      return AFFINITIES;
    case "IPAMHandle":
      return name === undefined ? prefixRange(HANDLES) : { key: HANDLES + name, end: undefined };
    case "IPAMConfig":
      return { key: IPAM_CONFIG, end: undefined };
    default: {
      const facts = resourceLayout(kind);
      if (facts === undefined) return undefined;
      const { prefix, namespaced } = facts;
      if (!namespaced) return name === undefined ? prefixRange(prefix) : { key: prefix + name, end: undefined };
      if (namespace === undefined) return prefixRange(prefix);
      return name === undefined
        ? prefixRange(`${prefix}${namespace}/`)
        : { key: `${prefix}${namespace}/${name}`, end: undefined };
    }
  }
}

/** Returns the namespace and name encoded in an etcd key, or undefined if the key is invalid for the kind. */
export function parseResourceKey(kind: DatastoreKind, path: string): NamespacedName | undefined {
  const clusterScoped = (name: string): NamespacedName | undefined =>
    name === "" || name.includes("/") ? undefined : { namespace: "", name };
  switch (kind) {
    case "IPAMBlock": {
      const key = parseKey(path);
      return key?.type === "Block" ? clusterScoped(cidrToName(key.cidr)) : undefined;
    }
    case "BlockAffinity": {
      const key = parseKey(path);
      return key?.type === "BlockAffinity" ? clusterScoped(affinityName(key)) : undefined;
    }
    case "IPAMHandle":
      return path.startsWith(HANDLES) ? clusterScoped(path.slice(HANDLES.length)) : undefined;
    case "IPAMConfig":
      return path === IPAM_CONFIG ? clusterScoped("default") : undefined;
    default: {
      const facts = resourceLayout(kind);
      if (facts === undefined || !path.startsWith(facts.prefix)) return undefined;
      const rest = path.slice(facts.prefix.length);
      if (!facts.namespaced) return clusterScoped(rest);
      const slash = rest.indexOf("/");
      const id = clusterScoped(rest.slice(slash + 1));
      return slash <= 0 || id === undefined ? undefined : { namespace: rest.slice(0, slash), name: id.name };
    }
  }
}

/**
 * Returns the etcd key of a resource, or undefined if no valid key can be built. A BlockAffinity's key derives from its
 * `spec` instead of its name.
 */
export function etcdKeyOf(kind: DatastoreKind, { namespace, name }: NamespacedName, spec: unknown): string | undefined {
  switch (kind) {
    case "IPAMBlock": {
      const cidr = nameToCidr(name);
      return cidr === undefined ? undefined : formatKey({ type: "Block", cidr });
    }
    case "BlockAffinity": {
      const { node = "", cidr = "", type } = spec as { node?: string; cidr?: string; type?: string };
      const affinityType = type === "virtual" ? "virtual" : "host";
      const path = formatKey({ type: "BlockAffinity", affinityType, host: node, cidr });
      return parseResourceKey(kind, path) === undefined ? undefined : path;
    }
    default: {
      const path = rangeOf(kind, { namespace, name })?.key;
      const found = path === undefined ? undefined : parseResourceKey(kind, path);
      return found?.name === name && found.namespace === namespace ? path : undefined;
    }
  }
}

/**
 * Parses the CIDR from an IPAM block name such as `10-0-0-0-26` or `fd00-10---122`. Returns undefined if the name is
 * invalid.
 */
function nameToCidr(name: string): string | undefined {
  const slash = name.lastIndexOf("-");
  if (slash <= 0) return undefined;
  const address = name.slice(0, slash);
  const length = name.slice(slash + 1);
  const isV4 = /^\d{1,3}(?:-\d{1,3}){3}$/.test(address) && Number(length) <= 32;
  const cidr = `${address.replaceAll("-", isV4 ? "." : ":")}/${length}`;
  return canonicalCidr(cidr);
}
