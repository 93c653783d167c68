import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { seededRandom } from "@bulrush/base";
import { randomContents, type KV, update } from "@bulrush/calc/testing";
import { formatKey, type Policy, type PolicyKey } from "@bulrush/model";
import { Choices, IS_LONG, SEED } from "@bulrush/testkit";
import { randomFlow } from "../testing/random-flow.ts";
import { Explainer } from "./explainer.ts";
import type { Outcome, SideVerdict } from "./flow.ts";

const CLUSTERS = IS_LONG ? 2_000 : 40;
const FLOWS = 20;

/** Prefixes a policy name with its kind, so that only a staged policy and its enforced counterpart share a name. */
function withUniqueName({ key, value }: KV): KV {
  if (key.type !== "Policy") return { key, value };
  return { key: { ...key, name: `${key.kind.replace("Staged", "").toLowerCase()}-${key.name}` }, value };
}

/** Returns the datastore contents with every staged policy enforced. */
function enforceStaged(kvs: ReadonlyMap<string, KV>): ReadonlyMap<string, KV> {
  const out = new Map(kvs);
  for (const [path, { key, value }] of kvs) {
    if (key.type !== "Policy" || !key.kind.startsWith("Staged")) continue;
    out.delete(path);
    const enforcedKey = { ...key, kind: key.kind.slice("Staged".length) } as PolicyKey;
    const { staged_action: action, ...policy } = value as Policy;
    if (action === "Delete") out.delete(formatKey(enforcedKey));
    else out.set(formatKey(enforcedKey), { key: enforcedKey, value: policy });
  }
  return out;
}

/** Returns the datastore contents without the rule that decided the flow's verdict. */
function withoutRule(
  kvs: ReadonlyMap<string, KV>,
  side: Outcome,
  direction: "egress" | "ingress",
): ReadonlyMap<string, KV> {
  const list = direction === "ingress" ? "inbound_rules" : "outbound_rules";
  const isDecidingPolicy = ({ key }: KV): boolean => {
    if (key.type === "ProfileRules") return `profile/${key.name}` === side.policy;
    if (key.type !== "Policy") return false;
    return [key.kind, key.namespace, key.name].filter((part) => part !== "").join("/") === side.policy;
  };
  return new Map(
    [...kvs].map(([path, kv]) => {
      if (!isDecidingPolicy(kv)) return [path, kv];
      const value = kv.value as Policy;
      return [path, { key: kv.key, value: { ...value, [list]: value[list].filter((_, i) => i !== side.rule) } }];
    }),
  );
}

function explainerOf(kvs: ReadonlyMap<string, KV>): Explainer {
  const explainer = new Explainer();
  explainer.update([...kvs.values()].map(({ key, value }) => update(key, value)));
  return explainer;
}

test("Explainer predicts the verdict after enforcing staged policies or removing the deciding rule", (t) => {
  const seen = { staged: 0, changed: 0, next: 0 };
  for (let seed = SEED; seed < SEED + CLUSTERS; seed++) {
    const choices = new Choices(seededRandom(seed));
    const kvs = new Map(
      randomContents(choices)
        .map(withUniqueName)
        .map((kv) => [formatKey(kv.key), kv] as const),
    );
    const current = explainerOf(kvs);
    const withStaged = explainerOf(enforceStaged(kvs));
    for (let i = 0; i < FLOWS; i++) {
      const flow = randomFlow(choices, kvs)?.flow;
      if (flow === undefined) continue;
      const describeCase = (): string =>
        `seed ${seed} (replay with BULRUSH_SEED=${seed}): ${inspect(flow, { depth: 5 })}`;
      const predicted = current.explain(flow, true);
      const actual = withStaged.explain(flow);
      assert.equal(predicted.staged ?? predicted.verdict, actual.verdict, describeCase());
      if (predicted.staged !== undefined) seen.staged++;
      if (predicted.staged !== undefined && predicted.staged !== predicted.verdict) seen.changed++;
      for (const direction of ["egress", "ingress"] as const) {
        const side: SideVerdict | undefined = predicted[direction];
        // Skip verdicts decided by a missing profile, because its implicit deny rule cannot be removed from the
        // datastore.
        if (side?.next === undefined || side.rule === null || !isDefined(kvs, side.policy) || !choices.chance(0.3))
          continue;
        const without: SideVerdict | undefined = explainerOf(withoutRule(kvs, side, direction)).explain(flow)[
          direction
        ];
        assert.equal(side.next.verdict, without?.verdict, describeCase());
        assert.deepEqual([side.next.tier, side.next.policy], [without?.tier, without?.policy], describeCase());
        seen.next++;
      }
    }
  }
  t.diagnostic(`${CLUSTERS} clusters from seed ${SEED}: ${JSON.stringify(seen)}`);
  assert.ok(seen.staged > 0 && seen.next > 0 && (!IS_LONG || seen.changed > 100), JSON.stringify(seen));
});

function isDefined(kvs: ReadonlyMap<string, KV>, policy: string): boolean {
  return !policy.startsWith("profile/") || kvs.has(`/calico/v1/policy/${policy.replaceAll("%", "%25")}/rules`);
}
