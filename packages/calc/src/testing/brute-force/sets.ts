import { base64Url, sha224 } from "@bulrush/base";
import { type Cidr, cidrOf, compareCidrs, containsCidr, formatAddress, formatCidr, parseAddress } from "@bulrush/ip";
import type { EndpointSliceResource, NodeResource } from "@bulrush/model";
import { parseSelector } from "@bulrush/selector";
import { type Contents, resourcesOf, type View } from "./contents.ts";
import { type Item, itemsOf } from "./items.ts";
import { naiveMatch } from "./naive-selector.ts";

/** The definition of an IP set in the brute-force model. A set with a `host` has no workloads of other hosts. */
export type SetSpec =
  | { readonly kind: "selector"; readonly selector: string; readonly host?: string | undefined }
  | {
      readonly kind: "named-port";
      readonly selector: string;
      readonly protocol: string;
      readonly port: string;
      readonly host?: string | undefined;
    }
  | { readonly kind: "service"; readonly service: string; readonly withPorts: boolean }
  | { readonly kind: "node"; readonly selector: string };

function hashed(prefix: string, content: string): string {
  return `${prefix}:${base64Url(sha224(`${prefix}:${content}`))}`;
}

export function setId(spec: SetSpec): string {
  if ("host" in spec && spec.host !== undefined) {
    const whole = setId({ ...spec, host: undefined });
    return hashed(whole.charAt(0), `local,${whole}`);
  }
  switch (spec.kind) {
    case "selector":
      return hashed("s", parseSelector(spec.selector).text);
    case "named-port":
      return hashed("n", [setId({ kind: "selector", selector: spec.selector }), spec.protocol, spec.port].join());
    case "service":
      return hashed(spec.withPorts ? "svc" : "svcnoport", spec.service);
    case "node":
      return hashed("node", setId({ kind: "selector", selector: spec.selector }));
  }
}

/** The expected type and members of a dataplane IP set. */
export interface ExpectedSet {
  readonly type: string;
  /** The IP set's expected members, in sorted order. */
  readonly members: readonly string[];
}

export function expectedSet(view: View, spec: SetSpec): ExpectedSet {
  switch (spec.kind) {
    case "selector":
      return { type: "NET", members: netMembers(netsOf(view.contents, spec.selector, spec.host)) };
    case "named-port":
      return { type: "IP_AND_PORT", members: sortedUnique(portMembers(view.contents, spec)) };
    case "service":
      return spec.withPorts
        ? { type: "IP_AND_PORT", members: sortedUnique(servicePorts(view.contents, spec.service)) }
        : { type: "NET", members: sortedUnique(serviceNets(view.contents, spec.service)) };
    case "node":
      return { type: "NET", members: sortedUnique(nodeMembers(view.contents, spec.selector, view.hostname)) };
  }
}

/** Returns the CIDRs of all endpoints and network sets that match a selector. */
export function netsOf(contents: Contents, selector: string, host?: string): Cidr[] {
  return selected(contents, selector, host).flatMap((item) => item.nets);
}

function selected(contents: Contents, selector: string, host: string | undefined): Item[] {
  return itemsOf(contents).filter(
    ({ labels, workloadHost = host }) => (host === undefined || workloadHost === host) && naiveMatch(selector, labels),
  );
}

/** Returns the addresses, as CIDRs, of the Nodes whose own labels match a selector. `hostname` also has 127.0.0.1. */
export function nodeMembers(contents: Contents, selector: string, hostname = ""): string[] {
  return resourcesOf(contents, "Node")
    .map(([, value]) => value as NodeResource)
    .filter(({ metadata }) => naiveMatch(selector, new Map(Object.entries(metadata.labels ?? {}))))
    .flatMap((node) => [...addressesOfNode(node), ...(node.metadata.name === hostname ? ["127.0.0.1"] : [])])
    .map((address) => `${address}/${address.includes(":") ? 128 : 32}`);
}

/** Returns the distinct addresses in all fields of a Node, which must be in canonical form. */
export function addressesOfNode({ spec, status }: NodeResource): string[] {
  const fields = [
    spec?.bgp?.ipv4Address,
    spec?.bgp?.ipv6Address,
    ...(spec?.addresses ?? []).map(({ address }) => address),
    spec?.wireguard?.interfaceIPv4Address,
    spec?.wireguard?.interfaceIPv6Address,
    spec?.bgp?.ipv4IPIPTunnelAddr,
    spec?.ipv4VXLANTunnelAddr,
    spec?.ipv6VXLANTunnelAddr,
    ...(status?.podNetworkAddresses ?? []),
  ];
  return [...new Set(fields.flatMap((text) => (text ? text.replace(/\/.*/, "") : [])))];
}

function netMembers(nets: readonly Cidr[]): readonly string[] {
  const visible = nets.filter(
    (net) => !nets.some((other) => containsCidr(other, net) && compareCidrs(other, net) !== 0),
  );
  return sortedUnique(visible.map(formatCidr));
}

/** Returns `address,protocol:port` for the named port on each endpoint that matches the selector. */
export function portMembers(contents: Contents, spec: Extract<SetSpec, { kind: "named-port" }>): string[] {
  return selected(contents, spec.selector, spec.host).flatMap((item) =>
    item.ports
      .filter((port) => port.name === spec.port && (spec.protocol === "any" || port.protocol === spec.protocol))
      .flatMap((port) => item.nets.map((net) => `${formatAddress(net)},${String(port.protocol)}:${port.port}`)),
  );
}

function slicesOf(contents: Contents, service: string): EndpointSliceResource[] {
  return resourcesOf(contents, "KubernetesEndpointSlice")
    .map(([, value]) => value as EndpointSliceResource)
    .filter(
      ({ metadata }) => `${metadata.namespace ?? ""}/${metadata.labels?.["kubernetes.io/service-name"]}` === service,
    );
}

function addressesOf(slice: EndpointSliceResource): Cidr[] {
  return (slice.endpoints ?? [])
    .flatMap((endpoint) => endpoint.addresses ?? [])
    .map(parseAddress)
    .filter((address) => address !== undefined)
    .map(cidrOf);
}

/** Returns `address,protocol:port` for each address and port in a service's EndpointSlices, regardless of readiness. */
export function servicePorts(contents: Contents, service: string): string[] {
  return slicesOf(contents, service).flatMap((slice) =>
    addressesOf(slice).flatMap((address) =>
      (slice.ports ?? [])
        .filter(({ port }) => port !== undefined)
        .map(({ protocol, port }) => `${formatAddress(address)},${(protocol ?? "TCP").toLowerCase()}:${port}`),
    ),
  );
}

export function serviceNets(contents: Contents, service: string): string[] {
  return slicesOf(contents, service).flatMap((slice) => addressesOf(slice).map(formatCidr));
}

function sortedUnique(members: readonly string[]): string[] {
  return [...new Set(members)].sort();
}
