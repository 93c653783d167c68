/** The host endpoints that the settings give one Node. Names, labels and addresses are those that Calico would use. */
import { createHash } from "node:crypto";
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
 */
export function endpointsOfNode(
  node: NodeResource,
  interfaces: Interfaces,
  settings: HostEndpointSettings,
): KeyValue[] {
  // Nothing checks the addresses in the list of interfaces, so they count only if the Node owns them otherwise.
  const owned = new Set(allNodeAddresses(node));
  const ownedAmong = (texts: readonly (string | undefined)[]): string[] => {
    const addresses = texts.flatMap((text) => parseCidr(text ?? "") ?? []).map(formatAddress);
    return [...new Set(addresses)].filter((address) => owned.has(address));
  };
  const all = ownedAmong([...internalAddresses(node), ...interfaces.flatMap(({ addresses }) => addresses ?? [])]);

  const plans: Plan[] = settings.hasDefault ? [{ template: {}, interfaceName: "*", addresses: all }] : [];
  for (const template of settings.templates.filter((each) => selectsNode(each, node))) {
    const inRange = all.filter((address) => isInAny(address, template.interfaceCIDRs ?? []));
    if (!template.interfacePattern && inRange.length > 0)
      plans.push({ template, interfaceName: "", addresses: inRange });
    for (const { name, addresses } of matchingInterfaces(template, interfaces))
      plans.push({ template, interfaceName: name, addresses: ownedAmong([...inRange, ...(addresses ?? [])]) });
  }
  return plans.flatMap((plan) => convertPlan(node, plan));
}

export function selectsNode({ nodeSelector }: HostEndpointTemplate, { metadata }: NodeResource): boolean {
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
