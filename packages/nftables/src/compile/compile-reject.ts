import type { Expression } from "../expression/expression.ts";
import { invalid } from "../invalid.ts";
import type { Statement } from "../statement.ts";
import type { RuleBuilder } from "./rule-builder.ts";

const TCP = 6;
/** The code of "port unreachable" by table family (linux/icmp.h, linux/icmpv6.h, enum nft_reject_inet_code). */
const PORT_UNREACHABLE = { ip: 3, ip6: 4, inet: 1 } as const;

/**
 * Compiles a reject statement. The generic icmpx codes exist only in `inet` tables, so `ip` and `ip6` tables use the
 * equivalent ICMP or ICMPv6 code.
 *
 * A TCP reset requires an earlier TCP match in the rule. Otherwise nft would prepend that match, which would change the
 * packets that reach the rule's other statements.
 */
export function rejectExpression(
  builder: RuleBuilder,
  reason: Extract<Statement, { kind: "reject" }>["with"],
): Expression {
  if (reason === "tcp-reset") {
    if (builder.l4proto !== TCP) throw invalid("reject statement: the rule must match TCP before", reason);
    return { name: "reject", type: "tcp-reset", code: 0 };
  }
  const { family } = builder;
  if (family === "arp" || family === "bridge")
    throw invalid(`reject statement: the ${family} family does not support`, reason);
  return { name: "reject", type: family === "inet" ? "icmpx" : "icmp", code: PORT_UNREACHABLE[family] };
}
