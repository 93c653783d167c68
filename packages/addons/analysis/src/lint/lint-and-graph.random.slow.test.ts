/** Checks what the lint warnings claim about random policies against the verdicts of the calculation graph. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { addCount, seededRandom } from "@bulrush/base";
import { convertResources, type ManifestResource } from "@bulrush/convert";
import { randomSpec, type Vocabulary } from "@bulrush/model/testing";
import { Explainer, type Flow, type FlowEnd, type FlowVerdict } from "@bulrush/verdict";
import { applyDefaults, type JsonObject, type PolicyKind, type Resource, validateResource } from "@bulrush/model";
import { Choices, IS_LONG, SEED } from "@bulrush/testkit";
import { lint } from "./lint.ts";
import { cnp, gnp, knp, np, pod, set, SHOP, tier, V3 } from "./testing/manifests.ts";
import type { Warning, WarningCode } from "./warning.ts";

const CHECKS_PER_CODE = IS_LONG ? 200 : 3;
const MAX_ROUNDS = 1000 * CHECKS_PER_CODE;

const running = (name: string, podIP: string): object => ({
  ...pod(name, { app: name }, { nodeName: "one" }),
  status: { podIP },
});
const CLUSTER = [
  SHOP,
  running("web", "10.0.0.1"),
  running("db", "10.0.0.2"),
  pod("agent", { app: "agent" }, { hostNetwork: true }),
  set(["203.0.113.0/24"], { app: "partner" }),
  tier("deny", "Deny"),
  tier("pass", "Pass"),
  {
    apiVersion: V3,
    kind: "HostEndpoint",
    metadata: { name: "eth0", labels: { app: "host" } },
    spec: { node: "two", interfaceName: "eth0", expectedIPs: ["192.0.2.1"] },
  },
];
const OUTSIDE: FlowEnd = { address: "203.0.113.7" };
const HOST: FlowEnd = { hostEndpoint: "two/eth0" };
const ENDS: readonly FlowEnd[] = [{ workload: "shop/web" }, { workload: "shop/db" }, HOST, OUTSIDE];
const FLOWS: readonly Flow[] = ENDS.flatMap((source) =>
  ENDS.filter((destination) => destination !== source).flatMap((destination) =>
    ["tcp", "udp"].map((protocol) => ({ source, destination, protocol, port: 80 })),
  ),
);

const APPS = ["web", "db", "agent", "partner", "host", "none"];

/** Most rules have no condition or one, because most warnings are about those. */
const POLICIES: Vocabulary = {
  values: {
    tier: ["default", "default", "deny", "pass", "absent"],
    order: [1, 1000],
    selector: APPS.flatMap((app) => ["all()", "all()", `app == '${app}'`]),
    podSelector: APPS.flatMap((app) => [{}, { matchLabels: { app } }]),
    namespaceSelector: ["all()", {}],
    protocol: ["TCP", "TCP", "UDP"],
    ports: [80, "http", "none"],
  },
  chances: {
    "*": 0.03,
    ...Object.fromEntries(
      ["tier", "selector", "podSelector", "types", "policyTypes"].map((name) => [`spec.${name}`, 1]),
    ),
    ...Object.fromEntries(
      ["ingress", "egress", "order", "from", "to", "port", "podSelector"].map((name) => [name, 0.75]),
    ),
    protocol: 0.35,
    source: 0.3,
    destination: 0.4,
    selector: 0.3,
    ports: 0.6,
    "source.ports": 0.03,
    applyOnForward: 0.3,
    doNotTrack: 0.25,
    pods: 0.5,
  },
  maxLength: 2,
};

function randomPolicies(choices: Choices): object[] {
  const spec = (kind: PolicyKind): object => randomSpec(choices, kind, POLICIES);
  const create = [
    (name: string) => gnp(name, spec("GlobalNetworkPolicy")),
    (name: string) => gnp(name, spec("GlobalNetworkPolicy")),
    (name: string) => np(name, spec("NetworkPolicy"), choices.pick(["shop", "shop", "shop", "absent"])),
    (name: string) => knp(spec("KubernetesNetworkPolicy"), name),
  ];
  const admin = choices.chance(1 / 3) ? [cnp(spec("KubernetesClusterNetworkPolicy"))] : [];
  return [...["a", "a-b", "b"].map((name) => choices.pick(create)(name)), ...admin];
}

function verdictsOf(resources: readonly Resource[]): readonly FlowVerdict[] {
  const explainer = new Explainer();
  explainer.update(convertResources(resources).updates);
  return FLOWS.map((flow) => explainer.explain(flow));
}

/** The verdict of every side of every flow. */
function sidesOf(resources: readonly Resource[]): unknown {
  return verdictsOf(resources).map(({ verdict, egress, ingress }) => [verdict, egress?.verdict, ingress?.verdict]);
}

/** Asserts a warning's claim. `all` includes the resource that has the warning. */
type Claim = (warning: Warning, all: readonly Resource[]) => void;

/** Returns the claim that an edit of the policy changes no verdict. An edit that returns undefined deletes it. */
function unchangedBy(edit: (spec: JsonObject, warning: Warning) => JsonObject | undefined): Claim {
  return (warning, all) => {
    const { resource } = warning.entry;
    const spec = edit(structuredClone(resource.spec) as JsonObject, warning);
    const others = all.filter((other) => other !== resource);
    assert.deepEqual(sidesOf(spec ? [...others, { ...resource, spec }] : others), sidesOf(all));
  };
}

/** Removes the policy, rule, port or Kubernetes peer that the warning is about. */
const matchesNothing = unchangedBy((spec, { path, message }) => {
  if (message.includes("the policy applies to no endpoints")) return undefined;
  const [, direction = "", rule] = path;
  const last = path.findLastIndex((key) => typeof key === "number");
  const entries = path.slice(1, last).reduce<unknown>((value, key) => (value as JsonObject)[key], spec) as unknown[];
  // Without its only entry, a list would match everything.
  if (entries.length > 1) entries.splice(Number(path[last]), 1);
  else (spec[direction] as unknown[]).splice(Number(rule), 1);
  return spec;
});

/** The policy on its own allows nothing in the direction. Others can, so the message must say "unless". */
const deniesAll: Claim = ({ entry: { resource }, message }, all) => {
  assert.match(message, /unless another policy|^All rules only log: a Log rule does not allow traffic$/);
  const direction = /all (?:other )?(ingress|egress)/.exec(message)?.[1] as "ingress" | "egress" | undefined;
  if (direction === undefined) return;
  const rest = all.filter(({ kind }) => !kind.endsWith("Policy"));
  const alone = verdictsOf([...rest, resource]);
  const denyAll = {
    ...(resource.spec as JsonObject),
    [direction]: resource.apiVersion === V3 ? [{ action: "Deny" }] : [],
  };
  const expected = verdictsOf([...rest, { ...resource, spec: denyAll }]);
  const sides = (verdicts: readonly FlowVerdict[]) => verdicts.map((verdict) => verdict[direction]?.verdict);
  assert.deepEqual(sides(alone), sides(expected));
};

const CLAIMS: Partial<Record<WarningCode, Claim>> = {
  "shadowed-policy": unchangedBy(() => undefined),
  "missing-namespace": unchangedBy(() => undefined),
  "rules-without-type": unchangedBy((spec, { path }) => ({ ...spec, [String(path[1])]: [] })),
  "unreachable-rule": unchangedBy((spec, { path: [, direction = "", rule] }) => ({
    ...spec,
    [direction]: (spec[direction] as unknown[]).slice(0, Number(rule)),
  })),
  "selector-matches-nothing": matchesNothing,
  "selector-matches-host-network-only": matchesNothing,
  "unknown-port-name": matchesNothing,
  "type-without-rules": deniesAll,
  "only-log-rules": deniesAll,
  "tier-end-denies-rest": deniesAll,
  "missing-tier"({ entry }, all) {
    const last = {
      apiVersion: V3,
      kind: "Tier",
      metadata: { name: "absent" },
      spec: { order: 1e9, defaultAction: "Deny" },
    };
    assert.deepEqual(sidesOf(all), sidesOf([...all, last]), entry.resource.metadata.name);
  },
  "closed-host-endpoint"({ message }, all) {
    for (const [i, { verdict }] of verdictsOf(all).entries()) {
      const { source, destination } = FLOWS[i] as Flow;
      const isClosed =
        (destination === HOST && !message.includes("its egress")) ||
        (source === HOST && !message.includes("its ingress"));
      if (isClosed) assert.equal(verdict, "deny");
    }
  },
};

test("what a warning says about traffic agrees with the calculation graph", () => {
  const choices = new Choices(seededRandom(SEED));
  const remaining = new Map(Object.keys(CLAIMS).map((code) => [code, CHECKS_PER_CODE]));
  for (let round = 0; remaining.size > 0 && round < MAX_ROUNDS; round++) {
    const policies = randomPolicies(choices);
    const all = [...CLUSTER, ...policies]
      .map((object) => applyDefaults(object as Resource))
      .filter((resource) => validateResource(resource).length === 0);
    const entries = all.map((resource): ManifestResource => ({ resource, source: { file: "", document: 0, line: 0 } }));
    for (const warning of lint(entries, convertResources(all).updates)) {
      const claim = CLAIMS[warning.code];
      if (claim === undefined || !remaining.has(warning.code)) continue;
      addCount(remaining, warning.code, -1);
      try {
        claim(warning, all);
      } catch (cause) {
        const subject = `${warning.entry.resource.metadata.name} ${warning.path.join(".")}`;
        throw new Error(`${warning.code} of ${subject}: ${warning.message}\n${JSON.stringify(policies)}`, { cause });
      }
    }
  }
  assert.deepEqual([...remaining.keys()], [], "too few warnings of these codes");
});
