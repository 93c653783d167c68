import type { Operand, Statement } from "@bulrush/nftables";
import { LOCAL_NODE_EXEMPT_PORT } from "@bulrush/proto";
import type { PacketFields } from "../packet-fields.ts";
import type { SetLookup, IpSetLayout } from "../set-shape.ts";
import { inSet, match, notInSet } from "../statements.ts";
import { matchPortProtocols } from "./port-match.ts";

/** Returns alternatives that together match all packets but those to the DNS port. */
function notDns({ port }: PacketFields): Statement[][] {
  return [
    [{ ...matchPortProtocols(), op: "!=" } as Statement],
    [matchPortProtocols(), match(port.dst, "!=", { kind: "value", value: LOCAL_NODE_EXEMPT_PORT })],
  ];
}

/** Returns the alternatives under which any kernel set of an IP set contains the operand. */
export function setAlternatives(
  operand: Operand,
  { names, localName }: IpSetLayout,
  fields: PacketFields,
): Statement[][] {
  return [
    ...names.map((name) => [inSet(operand, name)]),
    ...(localName === undefined ? [] : notDns(fields).map((other) => [inSet(operand, localName), ...other])),
  ];
}

/** Matches if none of the IP sets contains the operand. */
export function matchNoSets(operand: Operand, ids: readonly string[], sets: SetLookup): Statement[] {
  return ids.flatMap((id) => sets(id).names.map((name) => notInSet(operand, name)));
}
