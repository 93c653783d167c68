import assert from "node:assert/strict";
import type { RuleState, TableRef } from "@bulrush/nftables";
import { formatRule } from "@bulrush/nftables/testing";
import { BUILT_IN_DROPS } from "@bulrush/verdict/node";

/** The chain and text of each kind of rule that may stop a packet without a name. */
const EXEMPT = [
  // Deny rules of policies and profiles, and the default denials.
  /^\w+-cali-(?:pi|po|pri|pro)-.* comment "rule \d+/,
  / comment "(?:End of tier .*|Drop if no profiles matched)"$/,
  // These carry out a denial that an earlier rule has marked.
  /^filter-cali-reject: /,
  /^[\w-]+: meta mark & (\w+) == \1 counter drop$/,
  // The agent's own messages to the kernel end here.
  /^(?:cali-dns-OUTPUT-LATE|conn-LEASE): /,
];

/** Fails if the rule drops or rejects packets, and is neither a policy's verdict nor in the chain of a built-in drop. */
export function assertNamedDrop({ family, name }: TableRef, chain: string, rule: RuleState): void {
  const stops = rule.statements.some(
    (statement) => statement.kind === "reject" || (statement.kind === "verdict" && statement.verdict.kind === "drop"),
  );
  // No packet enters the table in which the kernel's features are probed.
  if (!stops || name === "calico-probe" || Object.hasOwn(BUILT_IN_DROPS, chain.replace(/^cali-[a-z]+-/, ""))) return;
  const text = `${chain}: ${formatRule(rule, family)}`;
  assert.ok(
    EXEMPT.some((pattern) => pattern.test(text)),
    `A drop in table ${family} ${name} has no name. Render it with dropAs(): ${text}`,
  );
}
