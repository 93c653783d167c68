/**
 * nft knows the type of a conntrack port only after a match on one protocol in the same rule. Without that match, the
 * rule works, but `nft list ruleset` prints text that `nft -f` refuses.
 */
import type { Operand, Statement } from "@bulrush/nftables";
import type { DataplaneRule } from "@bulrush/proto";
import { isProtocol } from "../statements.ts";
import { protocolLiteral } from "./protocol.ts";

type Alternatives = readonly (readonly Statement[])[];

interface Conditions {
  readonly statements: Statement[];
  readonly groups: Alternatives[];
}

const PORT_PROTOCOLS = ["tcp", "udp", "sctp"];

/** Returns equivalent conditions, in which a match on a protocol precedes each match on a conntrack port. */
export function withPortProtocols(conditions: Conditions, { icmp, protocol }: DataplaneRule): Conditions {
  const hasOneProtocol = protocol !== undefined || icmp !== undefined;
  const moved = hasOneProtocol ? [] : conditions.statements.filter(needsPort);
  if (moved.length + conditions.groups.length === 0) return conditions;
  const protocols = protocol === undefined ? PORT_PROTOCOLS : [protocolLiteral(protocol)];
  const expand = (statements: readonly Statement[]): Alternatives =>
    statements.some(needsPort) && !statements.some(matchesOneProtocol)
      ? protocols.map((name) => [isProtocol(name), ...statements])
      : [statements];
  const groups = moved.length === 0 ? conditions.groups : [...conditions.groups, [moved]];
  return {
    statements: conditions.statements.filter((statement) => !moved.includes(statement)),
    groups: groups.map((alternatives) => alternatives.flatMap(expand)),
  };
}

/** A negated lookup does not count, because it also matches the protocols that have no ports. */
function needsPort(statement: Statement): boolean {
  if (statement.kind !== "match") return false;
  return statement.left.kind === "concat"
    ? statement.op === "==" && statement.left.parts.some(isPort)
    : isPort(statement.left);
}

function isPort(operand: Operand): boolean {
  return operand.kind === "ct" && operand.key.includes(" proto-");
}

function matchesOneProtocol(statement: Statement): boolean {
  if (statement.kind !== "match" || statement.op !== "==" || statement.right.kind !== "value") return false;
  return statement.left.kind === "meta" && statement.left.key === "l4proto";
}
