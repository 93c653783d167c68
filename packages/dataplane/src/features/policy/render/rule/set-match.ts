import type { Operand, Statement } from "@bulrush/nftables";
import { LOCAL_NODE_EXEMPT_PORT } from "@bulrush/proto";
import type { SetLookup, IpSetLayout } from "../set-shape.ts";
import { inSet, match, notInSet, port } from "../statements.ts";
import { anyOf, type FieldMatch } from "./net-match.ts";
import { matchPortProtocols } from "./port-match.ts";

/** Alternatives that together match all packets but those to the DNS port. */
const NOT_DNS: readonly (readonly Statement[])[] = [
  [{ ...matchPortProtocols(), op: "!=" } as Statement],
  [matchPortProtocols(), match(port("dst"), "!=", { kind: "value", value: LOCAL_NODE_EXEMPT_PORT })],
];

/** Matches if any kernel set of an IP set contains the operand. */
export function matchSet(operand: Operand, { names, localName }: IpSetLayout): FieldMatch {
  return anyOf([
    ...names.map((name) => [inSet(operand, name)]),
    ...(localName === undefined ? [] : NOT_DNS.map((notDns) => [inSet(operand, localName), ...notDns])),
  ]);
}

/** Matches if none of the IP sets contains the operand. */
export function matchNoSets(operand: Operand, ids: readonly string[], sets: SetLookup): Statement[] {
  return ids.flatMap((id) => sets(id).names.map((name) => notInSet(operand, name)));
}
