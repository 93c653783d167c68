import { tryParseJson } from "@bulrush/base";
import { formatAddress, isHostCidr, maskCidr, parseAddress, parseCidr } from "@bulrush/ip";
import {
  CALICO_V3,
  isObject,
  type Issue,
  isWireguardKey,
  type KubernetesNodeResource,
  type NodeAddressSpec,
  type NodeBgpSpec,
  type NodeResource,
  type NodeSpec,
  parseAsNumber,
  STARTUP_TAINT_KEYS,
  warningAt,
} from "@bulrush/model";
import { normalizeCidr } from "../item/addresses.ts";
import { derivedMetadata } from "../item/resource.ts";

export const PREFIX = "projectcalico.org/";
/** A Node is sent to every agent again whenever a pod takes one of its addresses. AWS lists up to 750 for a node. */
const MAX_STATUS_ADDRESSES = 1024;

export interface NodeConversionOptions {
  /** Derives the IPIP and WireGuard tunnel addresses from the node's IPv4 pod CIDR, in preference to annotations. */
  readonly usePodCIDR?: boolean;
}

/**
 * Converts a Kubernetes Node to a v3 Node. Calico's fields come from annotations; an invalid annotation is ignored with
 * a warning.
 */
export function convertKubernetesNode(
  node: KubernetesNodeResource,
  { usePodCIDR }: NodeConversionOptions,
): { resource: NodeResource; issues: readonly Issue[] } {
  const issues: Issue[] = [];
  const { metadata } = node;
  const read = annotationReader(metadata.annotations ?? {}, issues);
  const podCIDRs = podCidrsOf(node);
  const reserved = podCIDRs.map(reservedAddresses);
  const podAddress = usePodCIDR ? reserved.find(([network]) => network?.includes("."))?.[1] : undefined;
  const ipv4Address = read("IPv4Address", familyCidr(4));
  const ipv6Address = read("IPv6Address", familyCidr(6));
  const publicKey = read("WireguardPublicKey", wireguardKey);
  const publicKeyV6 = read("WireguardPublicKeyV6", wireguardKey);
  const bgp = omitUndefined<NodeBgpSpec>({
    ipv4Address,
    ipv6Address,
    asNumber: read("ASNumber", asNumber),
    routeReflectorClusterID: read("RouteReflectorClusterID", familyAddress(4)),
    // With usePodCIDR, IPAM does not assign tunnel addresses, so an existing annotation is stale.
    ipv4IPIPTunnelAddr: podAddress ?? read("IPv4IPIPTunnelAddr", familyAddress(4)),
  });
  const wireguard = omitUndefined<NonNullable<NodeSpec["wireguard"]>>({
    interfaceIPv4Address:
      (publicKey === undefined ? undefined : podAddress) ?? read("IPv4WireguardInterfaceAddr", familyAddress(4)),
    interfaceIPv6Address: read("IPv6WireguardInterfaceAddr", familyAddress(6)),
  });
  const addresses = addressesOf(node, [ipv4Address, ipv6Address], issues);
  const spec = omitUndefined<NodeSpec>({
    bgp: undefinedIfEmpty(bgp),
    ipv4VXLANTunnelAddr: read("IPv4VXLANTunnelAddr", familyAddress(4)),
    vxlanTunnelMACAddr: read("VXLANTunnelMACAddr", macAddress),
    ipv6VXLANTunnelAddr: read("IPv6VXLANTunnelAddr", familyAddress(6)),
    vxlanTunnelMACAddrV6: read("VXLANTunnelMACAddrV6", macAddress),
    wireguard: undefinedIfEmpty(wireguard),
    interfaces: read("Interfaces", json(isInterfaceList), "a JSON list of interfaces"),
    orchRefs: [{ nodeName: metadata.name, orchestrator: "k8s" }],
    addresses: addresses.length > 0 ? addresses : undefined,
  });
  const status = omitUndefined<NonNullable<NodeResource["status"]>>({
    wireguardPublicKey: publicKey,
    wireguardPublicKeyV6: publicKeyV6,
    podCIDRs: podCIDRs.length > 0 ? podCIDRs : undefined,
    podNetworkAddresses: podCIDRs.length > 0 ? reserved.flat().filter((address) => address !== undefined) : undefined,
    hasStartupTaint: STARTUP_TAINT_KEYS.some((key) => hasTaint(node, key)) ? true : undefined,
  });
  const annotatedLabels = read("labels", json(isStringMap), "a JSON object of strings");
  const resource: NodeResource = {
    apiVersion: CALICO_V3,
    kind: "Node",
    metadata: {
      ...derivedMetadata(node, metadata.name),
      labels: { ...withoutRestrictedLabels(annotatedLabels ?? {}, issues), ...metadata.labels },
      ...(metadata.annotations !== undefined && { annotations: metadata.annotations }),
    },
    spec,
    status,
  };
  return { resource, issues };
}

/** A kubelet can write any annotation, so one must not supply the labels that Kubernetes keeps from kubelets. */
function withoutRestrictedLabels(labels: Record<string, string>, issues: Issue[]): Record<string, string> {
  const allowed = Object.entries(labels).filter(([name]) => !/(?:^|\.)node-restriction\.kubernetes\.io\//.test(name));
  if (allowed.length < Object.keys(labels).length) {
    const message = "Ignoring the labels under node-restriction.kubernetes.io; set them as labels of the Node";
    issues.push(warningAt(["metadata", "annotations", `${PREFIX}labels`], message));
  }
  return Object.fromEntries(allowed);
}

/** Returns whether the node controller has lost contact with a node. A kubelet that reports NotReady is in contact. */
export function isUnreachableNode(node: KubernetesNodeResource): boolean {
  if (hasTaint(node, "node.kubernetes.io/unreachable")) return true;
  return node.status?.conditions?.find(({ type }) => type === "Ready")?.status === "Unknown";
}

function hasTaint({ spec }: KubernetesNodeResource, key: string): boolean {
  return spec?.taints?.some((taint) => taint.key === key) === true;
}

/** Parses an annotation value. Returns undefined if the value is invalid. */
type AnnotationParser<T = string> = (text: string) => T | undefined;

const macAddress: AnnotationParser = (text) => (/^[0-9a-f]{2}(?::[0-9a-f]{2}){5}$/i.test(text) ? text : undefined);

const wireguardKey: AnnotationParser = (text) => (isWireguardKey(text) ? text : undefined);

/** Returns a parser for a CIDR or address of one IP family. Host bits are kept, because they identify the node. */
function familyCidr(family: 4 | 6): AnnotationParser {
  return (text) => (parseCidr(text)?.family === family ? text : undefined);
}

function familyAddress(family: 4 | 6): AnnotationParser {
  return (text) => {
    const address = parseAddress(text);
    return address?.family === family ? formatAddress(address) : undefined;
  };
}

const asNumber: AnnotationParser = (text) => parseAsNumber(text)?.toString();

/** Returns an annotation's parsed value, or undefined if it is absent or invalid. An invalid one adds a warning. */
type AnnotationReader = <T>(name: string, parse: AnnotationParser<T>, expected?: string) => T | undefined;

function annotationReader(annotations: Readonly<Record<string, string>>, issues: Issue[]): AnnotationReader {
  return <T>(name: string, parse: AnnotationParser<T>, expected?: string): T | undefined => {
    const text = annotations[PREFIX + name];
    if (text === undefined || text === "") return undefined;
    const value = parse(text);
    if (value !== undefined) return value;
    const message = expected ? `Ignoring annotation: must be ${expected}` : `Ignoring invalid value "${text}"`;
    issues.push(warningAt(["metadata", "annotations", PREFIX + name], message));
    return undefined;
  };
}

/** Returns the object without its undefined fields. */
function omitUndefined<T extends object>(fields: { readonly [K in keyof T]: T[K] | undefined }): T {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as T;
}

function undefinedIfEmpty<T extends object>(object: T): T | undefined {
  return Object.keys(object).length > 0 ? object : undefined;
}

function podCidrsOf({ spec }: KubernetesNodeResource): readonly string[] {
  if (spec?.podCIDRs && spec.podCIDRs.length > 0) return spec.podCIDRs.map(normalizeCidr);
  return spec?.podCIDR ? [normalizeCidr(spec.podCIDR)] : [];
}

/**
 * Returns the addresses that a node takes from a pod CIDR. VXLAN devices get the network address, such as 10.0.1.0 for
 * 10.0.1.0/24. The bridge and ptp plugins use the next address as the pods' gateway. A CIDR of one address has no gateway.
 */
function reservedAddresses(text: string): readonly [network?: string, gateway?: string] {
  const parsed = parseCidr(text);
  if (parsed === undefined) return [];
  const cidr = maskCidr(parsed);
  if (isHostCidr(cidr)) return [formatAddress(cidr)];
  const gateway = { family: cidr.family, words: cidr.words.with(-1, (cidr.words.at(-1) ?? 0) + 1) };
  return [formatAddress(cidr), formatAddress(gateway)];
}

function addressesOf(
  node: KubernetesNodeResource,
  bgp: readonly (string | undefined)[],
  issues: Issue[],
): readonly NodeAddressSpec[] {
  const out: NodeAddressSpec[] = bgp
    .filter((address) => address !== undefined)
    .map((address) => ({ address, type: "CalicoNodeIP" }));
  const listed = node.status?.addresses ?? [];
  if (listed.length > MAX_STATUS_ADDRESSES)
    issues.push(warningAt(["status", "addresses"], `Ignoring all but the first ${MAX_STATUS_ADDRESSES} addresses`));
  for (const { type, address } of listed.slice(0, MAX_STATUS_ADDRESSES)) {
    // A `nodes` peer matches every IP address in the list, even one that is reported as a Hostname.
    if (type && address && parseAddress(address) !== undefined) out.push({ address, type });
  }
  return out;
}

/** Returns a parser for an annotation that holds JSON. */
function json<T>(isValid: (value: unknown) => value is T): AnnotationParser<T> {
  return (text) => {
    const value = tryParseJson(text);
    return isValid(value) ? value : undefined;
  };
}

function isInterfaceList(value: unknown): value is NodeSpec["interfaces"] {
  return Array.isArray(value) && value.every(isInterface);
}

function isInterface(value: unknown): boolean {
  if (!isObject(value) || typeof value["name"] !== "string") return false;
  const addresses = value["addresses"] ?? [];
  return Array.isArray(addresses) && addresses.every((address) => typeof address === "string");
}

function isStringMap(value: unknown): value is Record<string, string> {
  return isObject(value) && Object.values(value).every((entry) => typeof entry === "string");
}
