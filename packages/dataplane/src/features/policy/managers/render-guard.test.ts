import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { formatRule } from "@bulrush/nftables/testing";
import type { DataplaneRule, ToDataplane } from "@bulrush/proto";
import { WorkloadEndpoints } from "../../../core/workload-endpoints.ts";
import { Interfaces } from "../../../kernel/interfaces.ts";
import { testConfig } from "../../../testing/config.ts";
import { policy, policyId, rule, tier, workload } from "../../../testing/messages.ts";
import { INITIAL_MESSAGES } from "../../../testing/single-pod-fixture.ts";
import { dropOnFailure } from "./render-guard.ts";
import { RulesetManagers } from "./ruleset-managers.ts";

const BAD = policyId("np/default/bad");
const FALLBACK = 'counter goto cali-drop-failed-rules comment "Failed to render rules"';
/** The recheck only marks a denied connection, which then gets its grace period. */
const DENIED = testConfig().marks.accept + testConfig().marks.drop;
const RECHECK_FALLBACK = `meta mark set meta mark | 0x${DENIED.toString(16).padStart(8, "0")} return`;
const VICTIM = workload("b", { profile_ids: ["kns.default"], tiers: [tier("default", [BAD])] });

describe("guarded chains", () => {
  const setUp = () => {
    const reported: unknown[] = [];
    const endpoints = new WorkloadEndpoints();
    const config = testConfig();
    const managers = new RulesetManagers({ config, endpoints, interfaces: new Interfaces(), log: () => {} });
    /** Applies `messages` and returns the rules of every IPv4 and IPv6 chain. */
    const render = (...messages: readonly ToDataplane[]): Map<string, string[]> => {
      for (const message of messages) {
        endpoints.onUpdate(message);
        managers.onUpdate(message);
      }
      managers.completeDeferredWork();
      for (const object of managers.failures().keys()) reported.push(object);
      const chains = new Map<string, string[]>();
      for (const table of managers.tables.values())
        for (const { name, rules } of table.state().chains.values())
          chains.set(
            `${table.family} ${name}`,
            rules.map((rendered) => formatRule(rendered, table.family)),
          );
      return chains;
    };
    return { reported, render };
  };

  const valid = policy(BAD, [rule("allow")]);
  const invalid = (fields: Partial<DataplaneRule>) => policy(BAD, [rule("deny", fields), rule("allow")]);
  const limited = (control: string, value: number) =>
    workload("b", { ...VICTIM.endpoint, qos_controls: { [control]: value } });
  const inPolicy = {
    good: valid,
    object: "policy np/default/bad",
    chain: /cali-pi-.*bad/,
    recheck: [[RECHECK_FALLBACK], [RECHECK_FALLBACK]],
  };
  const inEndpoint = { object: "workload endpoint default/b eth0", chain: /calib$/, recheck: [] };
  const CASES = [
    { fault: "an invalid CIDR", ...inPolicy, bad: invalid({ src_net: ["10.0.0.0/33"] }) },
    { fault: "an unknown IP set", ...inPolicy, bad: invalid({ src_ip_set_ids: ["s:unknown"] }) },
    { fault: "an unknown protocol", ...inPolicy, bad: invalid({ protocol: { name: "nonsense" } }) },
    { fault: "a port out of range", ...inPolicy, bad: invalid({ dst_ports: [{ first: 70_000, last: 70_000 }] }) },
    {
      fault: "a listed port out of range",
      ...inPolicy,
      bad: invalid({ dst_ports: [80, 70_000].map((first) => ({ first, last: first })) }),
    },
    {
      fault: "rules that were removed while in use",
      ...inPolicy,
      bad: { msg: "ActivePolicyRemove", id: BAD } as const,
    },
    {
      fault: "a fractional packet rate",
      ...inEndpoint,
      good: limited("egressPacketRate", 1),
      bad: limited("egressPacketRate", 0.5),
    },
    {
      fault: "a connection limit out of range",
      ...inEndpoint,
      good: limited("ingressMaxConnections", 1),
      bad: limited("ingressMaxConnections", 2 ** 32),
    },
  ];
  for (const { bad, chain, fault, good, object, recheck } of CASES)
    it(`drops only the traffic of an object with ${fault}, reports it, and recovers`, () => {
      const { render, reported } = setUp();
      const before = render(...INITIAL_MESSAGES, valid, VICTIM, good);
      const changed = [...render(bad)].filter(
        ([name, rules]) => !name.endsWith("cali-drop-failed-rules") && !isDeepStrictEqual(rules, before.get(name)),
      );
      const rulesIn = (layer: string) =>
        changed.filter(([name]) => name.includes(` ${layer}-`)).map(([, rules]) => rules);
      assert.deepEqual(rulesIn("filter"), [[FALLBACK], [FALLBACK]]);
      assert.deepEqual(rulesIn("conn"), recheck);
      assert.equal(changed.length, 2 + recheck.length);
      for (const [name] of changed) assert.match(name, chain);
      assert.deepEqual(render(good), before);
      assert.deepEqual(reported, [object]);
    });

  it("leaves the chain of a failed allow-only policy empty, so that it overrides no other policy", () => {
    const { render, reported } = setUp();
    const chains = render(...INITIAL_MESSAGES, policy(BAD, [rule("allow", { src_net: ["10.0.0.0/33"] })]), VICTIM);
    const failed = [...chains].flatMap(([name, rules]) => (inPolicy.chain.test(name) ? [rules] : []));
    assert.deepEqual([failed, reported], [[[], [], [], []], [inPolicy.object]]);
  });

  it("keeps a host endpoint's failsafe ports open", () => {
    const rules = dropOnFailure("host endpoint h", "filter-failsafe").fallback;
    assert.deepEqual(
      rules.map((rendered) => formatRule(rendered, "ip")),
      ["jump filter-failsafe", FALLBACK],
    );
  });
});
