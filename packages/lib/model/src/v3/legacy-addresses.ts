import { formatAddress, formatCidr, maskCidr, parseAddress, parseCidr } from "@bulrush/ip";
import { isObject } from "./json-object.ts";
import { CALICO_V3, type KindInfo } from "./kind.ts";
import type { Resource } from "./resource.ts";

const IP_BLOCKS = ["spec.ingress.from", "spec.egress.to"].flatMap((peers) => [
  `${peers}.ipBlock.cidr`,
  `${peers}.ipBlock.except`,
]);

/** The fields that Kubernetes reads with its legacy parsers, by kind. A path passes through lists. */
const LEGACY_FIELDS = new Map(
  Object.entries({
    "networking.k8s.io/v1 NetworkPolicy": IP_BLOCKS,
    [`${CALICO_V3} StagedKubernetesNetworkPolicy`]: IP_BLOCKS,
    "v1 Pod": ["status.podIP", "status.podIPs.ip", "spec.containers.ports.hostIP", "spec.initContainers.ports.hostIP"],
    "v1 Node": ["spec.podCIDR", "spec.podCIDRs", "status.addresses.address"],
    "v1 Service": [
      "spec.clusterIP",
      "spec.clusterIPs",
      "spec.externalIPs",
      "spec.loadBalancerIP",
      "status.loadBalancer.ingress.ip",
    ],
    "discovery.k8s.io/v1 EndpointSlice": ["endpoints.addresses"],
  }).map(([kind, paths]) => [kind, paths.map((path) => path.split("."))]),
);

/** The prefix length of ::ffff:0:0/96, which holds the IPv4-mapped addresses. */
const MAPPED_PREFIX_LENGTH = 96;

/**
 * Returns the canonical spelling of an address or CIDR, as ParseIPSloppy and ParseCIDRSloppy of k8s.io/utils read it:
 * leading zeros are ignored, and an IPv4-mapped address or network is IPv4. Host bits stay, so that `lint` can report
 * them. Any other text is returned unchanged.
 */
export function canonicalSpelling(text: string): string {
  // Strictly valid IPv4 has only one spelling.
  if (!text.includes(":") && parseCidr(text) !== undefined) return text;
  const [host = "", length, extra] = text.replaceAll(/(?<![\da-f])0+(?=[\da-f])/gi, "").split("/");
  const address = parseAddress(host);
  if (address === undefined || extra !== undefined) return text;
  if (length === undefined) return formatAddress(address);
  const cidr = parseCidr(`${host.includes(":") ? "::" : host}/${length}`);
  if (cidr === undefined) return text;
  const { prefixLength } = cidr;
  if (cidr.family === address.family) return formatCidr({ ...address, prefixLength });
  if (prefixLength >= MAPPED_PREFIX_LENGTH)
    return formatCidr({ ...address, prefixLength: prefixLength - MAPPED_PREFIX_LENGTH });
  // A shorter prefix cuts into the "ffff", which leaves an IPv6 network.
  return formatCidr(maskCidr({ family: 6, words: [0, 0, 0xffff, 0], prefixLength }));
}

/** Returns the resource with {@link canonicalSpelling} applied to its legacy address fields. Never throws. */
export function withCanonicalAddresses(
  resource: Resource,
  { apiVersion, kind }: Pick<KindInfo, "apiVersion" | "kind">,
): Resource {
  const paths = LEGACY_FIELDS.get(`${apiVersion} ${kind}`) ?? [];
  return paths.reduce<unknown>((value, path) => respell(value, path), resource) as Resource;
}

function respell(value: unknown, path: readonly string[]): unknown {
  if (Array.isArray(value)) return value.map((item) => (Array.isArray(item) ? item : respell(item, path)));
  const [field] = path;
  if (field === undefined) return typeof value === "string" ? canonicalSpelling(value) : value;
  if (!isObject(value)) return value;
  const child = respell(value[field], path.slice(1));
  return child === value[field] ? value : { ...value, [field]: child };
}
