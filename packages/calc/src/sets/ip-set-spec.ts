import { base64Url, sha224 } from "@bulrush/base";
import type { Protocol } from "@bulrush/model";
import { type IPSetType, NODE_SET_PREFIX, SERVICE_SET_PREFIX } from "@bulrush/proto";
import { parseSelector, type Selector } from "@bulrush/selector";

/** The protocol of a named port match. "any" matches the port name for all protocols. */
export type NamedPortProtocol = "tcp" | "udp" | "sctp" | "any";

/** The definition of an IP set. The ID is a hash of the definition, so equal definitions share one set. */
export type IpSetSpec = SelectorSetSpec | NamedPortSetSpec | ServiceSetSpec | NodeSetSpec;

/** An IP set of the addresses and CIDRs of all endpoints and network sets that match a selector. */
export interface SelectorSetSpec {
  readonly kind: "selector";
  readonly id: string;
  readonly selector: Selector;
  /** Set by {@link localSet}. */
  readonly isLocal?: true;
}

/** An IP set of the (address, protocol, port) tuples for named ports on the endpoints that match a selector. */
export interface NamedPortSetSpec {
  readonly kind: "named-port";
  readonly id: string;
  readonly selector: Selector;
  readonly protocol: NamedPortProtocol;
  readonly names: ReadonlySet<string>;
  /** Set by {@link localSet}. */
  readonly isLocal?: true;
}

/** An IP set of a service's endpoints: (address, protocol, port) tuples if `withPorts` is true, otherwise addresses. */
export interface ServiceSetSpec {
  readonly kind: "service";
  readonly id: string;
  /** The service, as `namespace/name`. */
  readonly service: string;
  readonly withPorts: boolean;
}

/** An IP set of the addresses of the Nodes that match a selector. */
export interface NodeSetSpec {
  readonly kind: "node";
  readonly id: string;
  readonly selector: Selector;
}

/** Returns an IP set ID of the form `<prefix>:<hash>`, where the hash is a 38-character base64url SHA-224. */
function setId(prefix: string, content: string): string {
  return `${prefix}:${base64Url(sha224(`${prefix}:${content}`))}`;
}

export function selectorSet(selector: Selector): SelectorSetSpec {
  return { kind: "selector", id: selector.id, selector };
}

export function namedPortSet(
  selector: Selector,
  protocol: NamedPortProtocol,
  port: string | readonly string[],
): NamedPortSetSpec {
  const names = new Set([port].flat().sort());
  const id = setId("n", `${selector.id},${protocol},${[...names].join()}`);
  return { kind: "named-port", id, selector, protocol, names };
}

/** Returns the part of an IP set that excludes the workloads of other hosts. */
export function localSet<T extends SelectorSetSpec | NamedPortSetSpec>(spec: T): T {
  return { ...spec, id: setId(spec.kind === "selector" ? "s" : "n", `local,${spec.id}`), isLocal: true };
}

export function serviceSet(service: string, withPorts: boolean): ServiceSetSpec {
  const prefix = withPorts ? SERVICE_SET_PREFIX.withPorts : SERVICE_SET_PREFIX.withoutPorts;
  return { kind: "service", id: setId(prefix, service), service, withPorts };
}

export function nodeSet(selector: Selector): NodeSetSpec {
  return { kind: "node", id: setId(NODE_SET_PREFIX, selector.id), selector };
}

export function ipSetType(spec: IpSetSpec): IPSetType {
  return spec.kind === "named-port" || (spec.kind === "service" && spec.withPorts) ? "IP_AND_PORT" : "NET";
}

/** The shared parsed form of the `all()` selector. */
export const ALL_SELECTOR: Selector = parseSelector("");

/** Returns "tcp", "udp" or "sctp", or `undefined` for a protocol that does not support named ports. */
export function portProtocol(protocol: Protocol): Exclude<NamedPortProtocol, "any"> | undefined {
  const name = typeof protocol === "string" ? protocol.toLowerCase() : protocol;
  if (name === "tcp" || name === 6) return "tcp";
  if (name === "udp" || name === 17) return "udp";
  return name === "sctp" || name === 132 ? "sctp" : undefined;
}
