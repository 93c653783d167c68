/** The host endpoints that the settings give one Node. Names, labels and addresses are those that Calico would use. */
import { createHash } from "node:crypto";
import { pushAll } from "@bulrush/base";
import { containsAddress, formatAddress, parseCidr } from "@bulrush/ip";
import {
  allNodeAddresses,
  CALICO_V3,
  CREATED_BY_LABEL,
  type HostEndpointSettings,
  type HostEndpointTemplate,
  type NodeResource,
  type NodeSpec,
  parseInterfacePattern,
} from "@bulrush/model";
import { parseSelector } from "@bulrush/selector";
import { DEFAULT_ALLOW_PROFILE } from "../kubernetes/profile.ts";
import type { KeyValue } from "../v1/converter.ts";
import { convertHostEndpoint } from "../v1/endpoints.ts";

type Interfaces = NonNullable<NodeSpec["interfaces"]>;

/** A longer name of an automatic host endpoint is replaced by one made from its hash. */
const MAX_NAME_LENGTH = 253;
/** A kubelet can write the list of interfaces, and each can become an endpoint that other nodes receive. */
const MAX_ENDPOINTS_PER_TEMPLATE = 64;
/** Excludes "*", and bounds the time that a pattern can take. */
const INTERFACE_NAME = /^[\w.-]{1,15}$/;

interface Plan {
  readonly template: HostEndpointTemplate;
  readonly interfaceName: string;
  readonly addresses: readonly string[];
}

/**
 * Returns a node's endpoints in v1 form. Of two with the same name, the later one is used.
 *
 * @param node The Node after address ownership has removed the addresses that it does not own.
 * @param ceded The addresses that it shares with a Node that has precedence.
 */
export function endpointsOfNode(
  node: NodeResource,
  interfaces: Interfaces,
  settings: HostEndpointSettings,
  ceded: ReadonlySet<string>,
): KeyValue[] {
  const all = endpointAddresses(node, interfaces);
  const plans: Plan[] = settings.hasDefault ? [{ template: {}, interfaceName: "*", addresses: all }] : [];
  for (const template of settings.templates.filter((each) => selectsNode(each, node)))
    pushAll(plans, plansOf(template, interfaces, all));
  return plans.flatMap((plan) => {
    // Without its addresses, such an endpoint would protect no interface, so a rival could remove a node's firewall.
    const isFoundByAddress = plan.interfaceName === "";
    const addresses = plan.addresses.filter((address) => isFoundByAddress || !ceded.has(address));
    return convertPlan(node, { ...plan, addresses });
  });
}

/** Returns the addresses that a node's endpoints can have, in canonical form. */
export function endpointAddresses(node: NodeResource, interfaces: Interfaces): string[] {
  // Nothing checks the addresses in the list of interfaces, so they count only if the Node owns them otherwise.
  const listed = interfaces.flatMap(({ addresses }) => addresses ?? []);
  return addressesAmong([...internalAddresses(node), ...listed], allNodeAddresses(node));
}

/** Returns whether a template selects a node, but gives it no endpoint. */
export function missesNode(template: HostEndpointTemplate, node: NodeResource, interfaces: Interfaces): boolean {
  return selectsNode(template, node) && plansOf(template, interfaces, endpointAddresses(node, interfaces)).length === 0;
}

function plansOf(template: HostEndpointTemplate, interfaces: Interfaces, all: readonly string[]): Plan[] {
  const inRange = all.filter((address) => isInAny(address, template.interfaceCIDRs ?? []));
  if (!template.interfacePattern)
    return inRange.length > 0 ? [{ template, interfaceName: "", addresses: inRange }] : [];
  return matchingInterfaces(template, interfaces).map(({ name, addresses }) => ({
    template,
    interfaceName: name,
    addresses: addressesAmong([...inRange, ...(addresses ?? [])], all),
  }));
}

/** Returns the distinct addresses of `texts` that are in `allowed`, in canonical form. */
function addressesAmong(texts: readonly (string | undefined)[], allowed: readonly string[]): string[] {
  const addresses = texts.flatMap((text) => parseCidr(text ?? "") ?? []).map(formatAddress);
  const allowedSet = new Set(allowed);
  return [...new Set(addresses)].filter((address) => allowedSet.has(address));
}

function selectsNode({ nodeSelector }: HostEndpointTemplate, { metadata }: NodeResource): boolean {
  return !nodeSelector || parseSelector(nodeSelector).evaluate(new Map(Object.entries(metadata.labels ?? {})));
}

/** External addresses are left out, because they usually belong to a NAT gateway. */
function internalAddresses({ spec }: NodeResource): (string | undefined)[] {
  return [
    spec?.bgp?.ipv4Address,
    spec?.bgp?.ipv6Address,
    spec?.bgp?.ipv4IPIPTunnelAddr,
    spec?.ipv4VXLANTunnelAddr,
    spec?.ipv6VXLANTunnelAddr,
    spec?.wireguard?.interfaceIPv4Address,
    spec?.wireguard?.interfaceIPv6Address,
    ...(spec?.addresses ?? []).flatMap(({ address, type }) => (type === "InternalIP" ? address : [])),
  ];
}

function isInAny(text: string, cidrs: readonly string[]): boolean {
  const address = parseCidr(text);
  const networks = cidrs.flatMap((cidr) => parseCidr(cidr) ?? []);
  return address !== undefined && networks.some((network) => containsAddress(network, address));
}

function matchingInterfaces({ interfacePattern }: HostEndpointTemplate, interfaces: Interfaces): Interfaces {
  const pattern = interfacePattern ? parseInterfacePattern(interfacePattern) : undefined;
  if (pattern === undefined) return [];
  const matching = interfaces.filter(({ name }) => Boolean(name) && INTERFACE_NAME.test(name) && pattern.test(name));
  return matching.slice(0, MAX_ENDPOINTS_PER_TEMPLATE);
}

function convertPlan({ metadata }: NodeResource, { template, interfaceName, addresses }: Plan): KeyValue[] {
  const name = endpointName([metadata.name, template.generateName, interfaceName === "*" ? "" : interfaceName]);
  const labels = { ...metadata.labels, ...template.labels, [CREATED_BY_LABEL.name]: CREATED_BY_LABEL.value };
  const endpoint = {
    apiVersion: CALICO_V3,
    kind: "HostEndpoint",
    metadata: { name, labels, annotations: template.annotations ?? {} },
    spec: {
      node: metadata.name,
      interfaceName,
      expectedIPs: addresses,
      profiles: [DEFAULT_ALLOW_PROFILE.metadata.name],
    },
    status: undefined,
  };
  return convertHostEndpoint(endpoint, { kind: "HostEndpoint", namespace: "", name });
}

function endpointName(parts: readonly (string | undefined)[]): string {
  const name = [...parts.filter(Boolean), "auto-hep"].join("-");
  if (name.length <= MAX_NAME_LENGTH) return name;
  const digest = createHash("sha256").update(name).digest("base64url");
  return `${digest.replaceAll(/[-_]/g, "").toLowerCase()}-auto-hep`;
}
