import type { Expression } from "../expression/expression.ts";
import { invalid } from "../invalid.ts";
import type { Statement } from "../statement.ts";
import type { RuleBuilder } from "./rule-builder.ts";

const TCP = 6;
/** Constants from linux/netfilter/nf_tables.h: enum nft_reject_inet_code. */
const ICMPX = { "icmpx-port-unreachable": 1, "icmpx-admin-prohibited": 3 } as const;
/** ICMP and ICMPv6 codes for "port unreachable" and "administratively prohibited" (linux/icmp.h, linux/icmpv6.h). */
const ICMP4 = { "icmpx-port-unreachable": 3, "icmpx-admin-prohibited": 13 } as const;
const ICMP6 = { "icmpx-port-unreachable": 4, "icmpx-admin-prohibited": 1 } as const;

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
  switch (builder.family) {
    case "ip":
      return { name: "reject", type: "icmp", code: ICMP4[reason] };
    case "ip6":
      return { name: "reject", type: "icmp", code: ICMP6[reason] };
    case "inet":
      return { name: "reject", type: "icmpx", code: ICMPX[reason] };
    case "arp":
    case "bridge":
      throw invalid(`reject statement: the ${builder.family} family does not support`, reason);
  }
}
