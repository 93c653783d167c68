/**
 * Cheap tests that tell when a rule cannot match, so that a search need not try it. Each errs only toward a match: it
 * tests some of the conditions that `matchRule` requires, and ignores the others, such as exclusions.
 */
import type { DataplaneRule } from "@bulrush/proto";
import { type Packet, protocolNumber } from "@bulrush/verdict";
import { and, type Condition, or } from "./conditions.ts";
import type { Role } from "./distinctions.ts";

/** The IP sets and CIDRs that contain an address of an end. Undefined stands for all of them. */
export type References = ReadonlySet<string> | undefined;

/**
 * Returns a condition that holds whenever a rule matches one end of a packet.
 *
 * @param isIn Returns the condition under which the end's labels put it into a further IP set.
 */
export function mayMatchEnd(
  rule: DataplaneRule,
  role: Role,
  references: References,
  isIn: (setId: string) => Condition = () => false,
): Condition {
  if (references === undefined) return true;
  const isSource = role === "src";
  const nets = isSource ? rule.src_net : rule.dst_net;
  if (nets?.length && !nets.some((net) => references.has(net))) return false;
  const inSet = (id: string): Condition => references.has(id) || isIn(id);
  // A domain name matches instead of the IP sets.
  const destinationSets = rule.dst_domains ? undefined : rule.dst_ip_set_ids;
  let condition: Condition = true;
  for (const id of (isSource ? rule.src_ip_set_ids : destinationSets) ?? []) condition &&= and(condition, inSet(id));
  if (condition === false) return false;
  if (!isSource) for (const id of rule.dst_ip_port_set_ids ?? []) condition = and(condition, inSet(id));
  const numericPorts = isSource ? rule.src_ports : rule.dst_ports;
  const namedPorts = isSource ? rule.src_named_port_ip_set_ids : rule.dst_named_port_ip_set_ids;
  return namedPorts?.length && !numericPorts?.length ? and(condition, or(...namedPorts.map(inSet))) : condition;
}

/** Returns false if a rule requires another protocol or destination port. */
export function mayMatchTraffic(rule: DataplaneRule, { protocol, port }: Pick<Packet, "protocol" | "port">): boolean {
  const { protocol: required, dst_ports: ports } = rule;
  if (ports?.length && port !== undefined && !rule.dst_named_port_ip_set_ids?.length)
    if (!ports.some(({ first, last }) => first <= port && port <= last)) return false;
  if (required === undefined) return true;
  return protocol === ("number" in required ? required.number : protocolNumber(required.name));
}
