/**
 * Some members of a rule come and go although no permission is withdrawn: a backend leaves its Service, or a domain name's
 * TTL ends. New connections to them are denied, but an Allow rule still matches the open ones.
 */
import type { Operand, Statement } from "@bulrush/nftables";
import { isServiceSet } from "@bulrush/proto";
import type { MarkBits } from "../../../../config/dataplane-config.ts";
import { shortHash } from "../names.ts";
import type { PacketFields } from "../packet-fields.ts";
import { listId } from "../rule/domain-match.ts";
import type { Leniency } from "../rule/rule-match.ts";
import { concat, hasBits, hashParts, inSet, isProtocol, notInSet } from "../statements.ts";
import { flowKey, LISTS, STATE } from "./sets.ts";

/**
 * In `LISTS.names`, this list ID marks the addresses whose names the agent knows. With the pod's own address, it marks a
 * pod whose forgotten names count as not allowed.
 */
export const KNOWN_NAME: string = "0".repeat(16);

export function leniency(fields: PacketFields, marks: MarkBits): Leniency {
  return { forSet: formerBackends, forNames: (patterns) => expiredNames(patterns, fields, marks) };
}

function formerBackends(id: string, operand: Operand): Statement[][] {
  if (!isServiceSet(id)) return [];
  const key = concat(...hashParts(shortHash(id)), ...(operand.kind === "concat" ? operand.parts : [operand]));
  if (operand.kind === "concat") return [[inSet(key, LISTS.backendPorts)]];
  // The backend is the client here, and the next owner of its address could go on with a UDP flow.
  return [[isProtocol("tcp"), inSet(key, LISTS.backends)]];
}

/**
 * Matches a connection that some domain name rule admitted, if its address has a name of this list, or if the agent has
 * forgotten the name. The second keeps a connection open, but does not release a denied one.
 */
function expiredNames(
  patterns: readonly string[],
  { address, beforeDnat, family }: PacketFields,
  marks: MarkBits,
): Statement[][] {
  const key = (list: string, resolved: Operand): Operand => concat(...hashParts(list), address.src, resolved);
  const wasAdmitted = hasBits("mark", marks.resolved);
  const isForgotten = [beforeDnat.address, address.src].map((known) => notInSet(key(KNOWN_NAME, known), LISTS.names));
  const isNotDenied = notInSet(flowKey(family), STATE.denied.name);
  return [
    [wasAdmitted, inSet(key(listId(patterns), beforeDnat.address), LISTS.names)],
    ...["tcp", "udp"].map((protocol) => [wasAdmitted, isProtocol(protocol), ...isForgotten, isNotDenied]),
  ];
}
