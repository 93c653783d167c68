/** A naive evaluator of v1 policies, used as a test oracle. */
import assert from "node:assert/strict";
import { containsAddress, type Family, parseAddress, parseCidr } from "@bulrush/ip";
import { type Policy, type Port, type Protocol, PROTOCOL_NUMBERS, type Rule } from "@bulrush/model";
import { parseSelector, type Selector } from "@bulrush/selector";

/** The source or destination of a packet. */
export interface Endpoint {
  readonly address: string;
  readonly labels: ReadonlyMap<string, string>;
  /** Maps named ports to port numbers. */
  readonly ports: ReadonlyMap<string, number>;
  /** The `namespace/name` of each Service that the endpoint backs. */
  readonly services: readonly string[];
}

export interface Packet {
  readonly source: Endpoint;
  readonly destination: Endpoint;
  readonly protocol: number;
  readonly sourcePort: number;
  readonly destinationPort: number;
  readonly icmpType: number;
  readonly icmpCode: number;
}

/**
 * The result of evaluating one policy. "continue" means that the policy applies but no rule matches, so the packet is
 * denied unless another policy allows it. "inapplicable" means that the policy does not apply to the endpoint or
 * direction.
 */
export type Verdict = "allow" | "deny" | "pass" | "continue" | "inapplicable";

const SAFE_SUBSTITUTES: Readonly<Record<Verdict, readonly Verdict[]>> = {
  allow: ["allow", "deny", "pass", "continue", "inapplicable"],
  pass: ["pass", "deny"],
  continue: ["continue", "deny"],
  deny: ["deny"],
  inapplicable: ["inapplicable", "continue", "deny"],
};

/** Returns whether the `actual` verdict is at least as restrictive as the `intended` verdict. */
export function isNoWider(actual: Verdict, intended: Verdict): boolean {
  return SAFE_SUBSTITUTES[intended].includes(actual);
}

/** Evaluates a policy for a packet, at its destination (ingress) or its source (egress). */
export function verdictOf(policy: Policy, packet: Packet, direction: "ingress" | "egress"): Verdict {
  const types = policy.types ?? [];
  if (types.length > 0 && !types.includes(direction)) return "inapplicable";
  const local = direction === "ingress" ? packet.destination : packet.source;
  if (!selects(policy.selector, local)) return "inapplicable";
  for (const rule of direction === "ingress" ? policy.inbound_rules : policy.outbound_rules) {
    if (rule.action === "log" || !matches(rule, packet)) continue;
    if (rule.action === "deny") return "deny";
    return rule.action === "next-tier" || rule.action === "pass" ? "pass" : "allow";
  }
  return "continue";
}

const selectors = new Map<string, Selector>();

function selects(text: string, { labels }: Endpoint): boolean {
  const selector = selectors.get(text) ?? parseSelector(text);
  selectors.set(text, selector);
  return selector.evaluate(labels);
}

function numberOf(protocol: Protocol): number {
  const number = typeof protocol === "number" ? protocol : PROTOCOL_NUMBERS.get(protocol);
  assert.ok(number !== undefined);
  return number;
}

function isNonEmpty(list: readonly unknown[] | undefined): boolean {
  return list !== undefined && list.length > 0;
}

function matches(rule: Rule, packet: Packet): boolean {
  const { source, destination, protocol, icmpType, icmpCode } = packet;
  const family: Family = source.address.includes(":") ? 6 : 4;
  if (rule.ip_version !== undefined && rule.ip_version !== family) return false;
  if (rule.protocol !== undefined && numberOf(rule.protocol) !== protocol) return false;
  if (rule["!protocol"] !== undefined && numberOf(rule["!protocol"]) === protocol) return false;
  const isIcmp = protocol === 1 || protocol === 58;
  if (rule.icmp_type !== undefined && !(isIcmp && rule.icmp_type === icmpType)) return false;
  if (rule.icmp_code !== undefined && !(isIcmp && rule.icmp_code === icmpCode)) return false;
  if (rule["!icmp_type"] !== undefined && isIcmp && rule["!icmp_type"] === icmpType) {
    if (rule["!icmp_code"] === undefined || rule["!icmp_code"] === icmpCode) return false;
  }
  return (
    sideMatches(source, packet.sourcePort, protocol, {
      nets: rule.src_nets,
      notNets: rule["!src_nets"],
      selector: rule.src_selector,
      notSelector: rule["!src_selector"],
      ports: rule.src_ports,
      notPorts: rule["!src_ports"],
      service: rule.src_service === undefined ? undefined : `${rule.src_service_ns ?? ""}/${rule.src_service}`,
    }) &&
    sideMatches(destination, packet.destinationPort, protocol, {
      nets: rule.dst_nets,
      notNets: rule["!dst_nets"],
      selector: rule.dst_selector,
      notSelector: rule["!dst_selector"],
      ports: rule.dst_ports,
      notPorts: rule["!dst_ports"],
      service: rule.dst_service === undefined ? undefined : `${rule.dst_service_ns ?? ""}/${rule.dst_service}`,
    })
  );
}

interface Side {
  readonly nets: readonly string[] | undefined;
  readonly notNets: readonly string[] | undefined;
  readonly selector: string | undefined;
  readonly notSelector: string | undefined;
  readonly ports: readonly Port[] | undefined;
  readonly notPorts: readonly Port[] | undefined;
  readonly service: string | undefined;
}

function sideMatches(endpoint: Endpoint, port: number, protocol: number, side: Side): boolean {
  const { nets = [], notNets = [], selector = "", notSelector = "", ports = [], notPorts = [], service } = side;
  if (nets.length > 0 && !netsContain(nets, endpoint.address)) return false;
  if (isNonEmpty(notNets) && netsContain(notNets, endpoint.address)) return false;
  if (selector !== "" && !selects(selector, endpoint)) return false;
  if (notSelector !== "" && selects(notSelector, endpoint)) return false;
  if (ports.length > 0 && !(hasPorts(protocol) && portsContain(ports, endpoint, port))) return false;
  if (notPorts.length > 0 && hasPorts(protocol) && portsContain(notPorts, endpoint, port)) return false;
  return service === undefined || endpoint.services.includes(service);
}

function hasPorts(protocol: number): boolean {
  return protocol === 6 || protocol === 17 || protocol === 132;
}

function netsContain(nets: readonly string[], text: string): boolean {
  const address = parseAddress(text);
  assert.ok(address !== undefined);
  return nets.some((net) => {
    const cidr = parseCidr(net);
    return cidr !== undefined && cidr.family === address.family && containsAddress(cidr, address);
  });
}

function portsContain(ports: readonly Port[], endpoint: Endpoint, port: number): boolean {
  return ports.some((candidate) => {
    if (typeof candidate === "number") return candidate === port;
    const [low = "", high] = candidate.split(":");
    if (high !== undefined) return Number(low) <= port && port <= Number(high);
    return endpoint.ports.get(candidate) === port;
  });
}
