import assert from "node:assert/strict";
import { it } from "node:test";
import { seededRandom } from "@bulrush/base";
import { randomDataplaneRule } from "@bulrush/calc/testing";
import type { Family } from "@bulrush/ip";
import type { Vocabulary } from "@bulrush/model/testing";
import { ruleKey } from "@bulrush/nftables";
import type { DataplaneRule } from "@bulrush/proto";
import { Choices, IS_LONG, SEED } from "@bulrush/testkit";
import { rule } from "../../../../testing/messages.ts";
import { packetFields } from "../packet-fields.ts";
import { renderRules, type RuleRenderContext } from "./render-rule.ts";
import { ruleMatch } from "./rule-match.ts";
import { testConfig } from "../../../../testing/config.ts";

const config = testConfig({ LogActionRateLimit: "5/minute" });

function context(family: Family): RuleRenderContext {
  const owner = { kind: "profile", name: "p" } as const;
  // IP set IDs that start with "two" resolve to a hash set and an interval set, and other IDs to a single set.
  const sets = (id: string): { names: string[] } => ({ names: id.startsWith("two") ? [id, `${id}-net`] : [id] });
  return { layer: "filter", direction: "ingress", fields: packetFields("headers", family), config, sets, owner };
}

const RULES = IS_LONG ? 50_000 : 1000;
const port = (choices: Choices): number => choices.between(1, 65_535);

/** Any combination of conditions, including those that validation refuses. */
const ANY_RULE: Vocabulary = {
  values: {
    protocol: (choices) =>
      choices.pick([
        "tcp",
        "udp",
        "sctp",
        "icmp",
        "icmpv6",
        "udplite",
        1,
        6,
        17,
        58,
        132,
        136,
        choices.between(1, 255),
      ]),
    icmp_type: (choices) => choices.between(0, 254),
    icmp_code: (choices) => choices.between(0, 255),
    nets: ["10.0.0.0/8", "10.1.2.3/32", "0.0.0.0/0", "fd00::/8", "fd00::1/128", "::/0"],
    ports: (choices) => [
      ...choices.many(20, () => [port(choices), port(choices)].sort((a, b) => a - b).join(":")),
      ...choices.subset(["web", "dns"]),
    ],
  },
  chances: { "*": 0.5, ip_version: 0.3, net: 0.1, notNet: 0.1, domains: 0 },
  isUnchecked: true,
};

it("renderRules() produces encodable nftables rules for any policy rule in either IP family", () => {
  const choices = new Choices(seededRandom(SEED));
  for (let i = 0; i < RULES; i++) {
    const policyRule = randomDataplaneRule(choices, ANY_RULE, () => choices.some(["one", "two", "two-more"], 1, 3));
    const family = choices.pick<Family>([4, 6]);
    assert.doesNotThrow(
      () => {
        for (const rendered of renderRules([policyRule], context(family)))
          assert.notEqual(ruleKey(rendered, family === 4 ? "ip" : "ip6"), "");
      },
      `BULRUSH_SEED=${SEED}, IPv${family}: ${JSON.stringify(policyRule)}`,
    );
  }
});

const ICMP_BY_NAME = { name: "icmp" };
const icmpCases: readonly [
  title: string,
  fields: Partial<DataplaneRule>,
  family: Family,
  groups: number | undefined,
][] = [
  ["an ICMP type with the native ICMP protocol", { protocol: ICMP_BY_NAME, icmp: { type: 8 } }, 4, 0],
  [
    "an ICMP type with the other family's ICMP protocol name",
    { protocol: ICMP_BY_NAME, icmp: { type: 8 } },
    6,
    undefined,
  ],
  [
    "an ICMP type with the other family's ICMP protocol number",
    { protocol: { number: 58 }, icmp: { type: 128 } },
    4,
    undefined,
  ],
  ["an ICMP type with TCP", { protocol: { name: "tcp" }, icmp: { type: 8 } }, 4, undefined],
  ["an ICMP type without a protocol", { icmp: { type: 8 } }, 4, 0],
  ["an excluded ICMP type with TCP", { protocol: { name: "tcp" }, not_icmp: { type: 8 } }, 4, 0],
  [
    "an excluded ICMP type with the other family's ICMP protocol number",
    { protocol: { number: 58 }, not_icmp: { type: 8 } },
    4,
    0,
  ],
  ["an excluded ICMP type without a protocol", { not_icmp: { type: 8 } }, 6, 1],
  ["an ICMP type with an excluded code", { icmp: { type: 8 }, not_icmp: { type: 8, code: 1 } }, 4, 0],
];
for (const [title, fields, family, groups] of icmpCases)
  it(`ruleMatch() returns ${groups === undefined ? "no match" : `${groups} OR groups`} for ${title} in IPv${family}`, () => {
    assert.equal(ruleMatch(rule("allow", fields), context(family))?.groups.length, groups);
  });
