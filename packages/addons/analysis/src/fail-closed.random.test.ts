/** Makes one mistake in a valid policy, and compares the verdicts with those of the intended policy and of no policy. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "@bulrush/base";
import { convertResources } from "@bulrush/convert";
import { applyDefaults, CALICO_V3, isObject, type JsonObject, type Resource } from "@bulrush/model";
import { Choices, IS_LONG, SEED } from "@bulrush/testkit";
import { Explainer, knownEnds, parseFlow } from "@bulrush/verdict";

const RUNS = IS_LONG ? 5_000 : 100;

const APPS = ["web", "db", "job"];
const OUTSIDE = "192.0.2.1";
const PROBES = APPS.flatMap((app) =>
  (["ingress", "egress"] as const).flatMap((direction) => [80, 81, 82].map((port) => ({ app, direction, port }))),
);
type Probe = (typeof PROBES)[number];

const calico = (kind: string, name: string, spec: object): Resource => ({
  apiVersion: CALICO_V3,
  kind,
  metadata: { name },
  spec,
});

const CLUSTER: readonly Resource[] = [
  calico("Tier", "early", { order: 10, defaultAction: "Deny" }),
  calico("Tier", "soft", { order: 20, defaultAction: "Pass" }),
  ...APPS.map((app, i) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: app, labels: { app } },
    spec: { nodeName: "n", containers: [{ name: "c" }] },
    status: { phase: "Running", podIP: `10.0.0.${i + 1}` },
  })),
];

function randomSpec(choices: Choices, actions: readonly string[]): JsonObject {
  const rule = () => ({
    action: choices.pick(actions),
    ...(choices.chance(0.75) && { protocol: "TCP", destination: { ports: [choices.pick([80, 81])] } }),
  });
  const types = choices.pick([["Ingress"], ["Egress"], ["Ingress", "Egress"]]);
  return {
    ...(choices.chance(0.6) && { tier: choices.pick(["early", "soft", "kube-baseline"]) }),
    ...(choices.chance(0.7) && { order: choices.below(100) }),
    ...(choices.chance(0.8) && { selector: `app == '${choices.pick(APPS)}'` }),
    ...(choices.chance(0.5) && { types }),
    ...Object.fromEntries(
      types.map((type) => [type.toLowerCase(), Array.from({ length: 1 + choices.below(2) }, rule)]),
    ),
  };
}

/** Drops, doubles or swaps a letter. */
function misspell(choices: Choices, word: string): string {
  // Without one of its first two letters, "ingress" is as close to "egress".
  const first = /^ingress$/i.test(word) ? 2 : 0;
  const i = first + choices.below(word.length - 1 - first);
  const [a = "", b = ""] = word.slice(i);
  return word.slice(0, i) + choices.pick([b, a + a + b, b + a]) + word.slice(i + 2);
}

interface Mistake {
  readonly policy: Resource;
  /** The field of the spec whose value is lost. */
  readonly lost?: string;
}

function makeMistake(choices: Choices, policy: Resource): Mistake {
  const spec = policy.spec as JsonObject;
  const field = choices.pick(Object.keys(spec));
  const { [field]: value, ...rest } = spec;
  const withSpec = (fields: object): Resource => ({ ...policy, spec: { ...rest, ...fields } });
  const inEntry = (entry: unknown): unknown => {
    if (!isObject(entry)) return misspell(choices, String(entry));
    const name = choices.pick(Object.keys(entry));
    const { [name]: old, ...others } = entry;
    const isRenamed = typeof old !== "string" || choices.chance(0.5);
    return { ...others, ...(isRenamed ? { [misspell(choices, name)]: old } : { [name]: misspell(choices, old) }) };
  };
  return choices.pick<() => Mistake>([
    () => ({ policy: withSpec({ [misspell(choices, field)]: value }) }),
    () => ({ policy: { ...withSpec({}), [field]: value } }),
    () => ({ policy: withSpec({ [field]: value, description: "text" }) }),
    () =>
      Array.isArray(value)
        ? { policy: withSpec({ [field]: value.with(0, inEntry(value[0])) }) }
        : { policy: withSpec({ [field]: "a = b" }), lost: field },
  ])();
}

/** Returns the verdict of each probe at its pod, or undefined if the validity of the resources is not `isValid`. */
function verdicts(resources: readonly Resource[], isValid = true) {
  const { updates, problems } = convertResources([...CLUSTER, ...resources].map(applyDefaults));
  if (problems.some(({ severity }) => severity === "error") === isValid) return undefined;
  const explainer = new Explainer();
  explainer.update(updates);
  const ends = knownEnds(explainer.state, updates);
  return ({ app, direction, port }: Probe) => {
    const [from, to] = direction === "ingress" ? [OUTSIDE, `default/${app}`] : [`default/${app}`, OUTSIDE];
    const parsed = parseFlow({ from, to, protocol: "tcp", port }, ends);
    assert.ok("flow" in parsed);
    const side = explainer.explain(parsed.flow)[direction];
    assert.ok(side);
    return { allows: side.verdict === "allow", byPolicy: side.tier !== "" && side.policy !== "" };
  };
}

test("a policy with a mistake allows no more, and closes no more, than it could have", () => {
  const checked = { safe: 0, untouched: 0, allowsNothing: 0, overridesNothing: 0, open: 0 };
  for (let seed = SEED; seed < SEED + RUNS; seed++) {
    const choices = new Choices(seededRandom(seed));
    const others = ["a", "z"].map((name) =>
      calico("GlobalNetworkPolicy", name, randomSpec(choices, ["Allow", "Allow", "Deny", "Pass"])),
    );
    const spec = randomSpec(
      choices,
      choices.pick([
        ["Allow", "Allow", "Log"],
        ["Allow", "Deny", "Pass"],
      ]),
    );
    const policy = calico("GlobalNetworkPolicy", "p", spec);
    const { policy: mistaken, lost } = makeMistake(choices, policy);
    const [absent, intended, actual] = [
      verdicts(others),
      verdicts([...others, policy]),
      verdicts([...others, mistaken], false),
    ];
    assert.ok(absent && intended);
    if (actual === undefined) continue;
    const isAllowOnly = !/Deny|Pass/.test(JSON.stringify(spec));
    const isScopeLost = lost === "selector" || lost === "tier";
    // With a mistake in one rule, the other rules are used as written.
    const isPartlyUsed = ["ingress", "egress"].some(
      (list) => list in Object(mistaken.spec) && Object(mistaken.spec)[list] !== spec[list],
    );
    for (const probe of PROBES) {
      const [without, wanted, got] = [absent(probe), intended(probe), actual(probe)];
      const check = (bound: keyof typeof checked, holds: boolean): void => {
        checked[bound]++;
        assert.ok(holds, `seed ${seed}: ${bound}: ${JSON.stringify({ probe, spec, mistaken, others })}`);
      };
      // If its scope is lost, an allow-only policy must yield to the policies that its end-of-tier deny preceded.
      if (!wanted.allows)
        check("safe", !got.allows || (isAllowOnly && isScopeLost && without.allows && without.byPolicy));
      const isSelected = lost === "selector" || !("selector" in spec) || String(spec["selector"]).includes(probe.app);
      if (!isSelected || !(probe.direction in spec)) check("untouched", got.allows === without.allows);
      if (!isAllowOnly) continue;
      if (!isPartlyUsed && !without.allows) check("allowsNothing", !got.allows);
      // A policy whose scope is known keeps the end-of-tier deny that it was written to have.
      const endsTier = !isScopeLost && spec["tier"] !== "soft";
      const isBefore = (tier: unknown): boolean =>
        tier === "early" || (tier === undefined && others.some((other) => Object(other.spec).tier === "kube-baseline"));
      if (without.allows && without.byPolicy && !(endsTier && isBefore(spec["tier"])))
        check("overridesNothing", got.allows);
      const allowsAll = [spec[probe.direction]].flat().some((rule) => JSON.stringify(rule) === '{"action":"Allow"}');
      if (allowsAll && !isPartlyUsed && lost !== "selector") check("open", got.allows === without.allows);
    }
  }
  for (const [bound, count] of Object.entries(checked))
    assert.ok(count > RUNS / 10, `Only ${count} checks of ${bound}`);
});
