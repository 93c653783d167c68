import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { applyDefaults, type Policy, type Resource, servicesNamedBy, stateInEffect, validateV1 } from "@bulrush/model";
import { createWireValidator } from "../boundary/wire.ts";
import { convertResources } from "../store/convert-resources.ts";
import { checkRollback, mapVersions, withRollback } from "./annotations.ts";

const DEADLINE = "2030-01-01T00:05:00Z";
const DEADLINE_MS = Date.UTC(2030, 0, 1, 0, 5);
const [BEFORE, AFTER] = [DEADLINE_MS - 1, DEADLINE_MS];
const LATER = "2030-01-01T00:10:00Z";

const calicoSpec = (port: number) => ({
  ingress: [{ action: "Allow", protocol: "TCP", destination: { ports: [port] } }],
});
const adminSpec = (port: number) => ({
  subject: { namespaces: {} },
  ingress: [{ action: "Deny", from: [{ namespaces: {} }], ports: [{ portNumber: { protocol: "TCP", port } }] }],
});
const KINDS: readonly [apiVersion: string, kind: string, spec: (port: number) => object][] = [
  ["projectcalico.org/v3", "NetworkPolicy", calicoSpec],
  ["projectcalico.org/v3", "GlobalNetworkPolicy", calicoSpec],
  ["networking.k8s.io/v1", "NetworkPolicy", (port) => ({ podSelector: {}, ingress: [{ ports: [{ port }] }] })],
  ["policy.networking.k8s.io/v1alpha1", "AdminNetworkPolicy", (port) => ({ priority: port, ...adminSpec(port) })],
  ["policy.networking.k8s.io/v1alpha1", "BaselineAdminNetworkPolicy", adminSpec],
  [
    "policy.networking.k8s.io/v1alpha2",
    "ClusterNetworkPolicy",
    (port) => ({ tier: port === 80 ? "Admin" : "Baseline", priority: 1, subject: { namespaces: {} } }),
  ],
];

function policy(spec: object, deadline?: string, previous?: object | string): Resource {
  const annotations = {
    ...(deadline !== undefined && { "bulrush.io/confirm-by": deadline }),
    ...(previous && { "bulrush.io/previous-spec": typeof previous === "string" ? previous : JSON.stringify(previous) }),
  };
  return {
    apiVersion: "projectcalico.org/v3",
    kind: "NetworkPolicy",
    metadata: { name: "default", annotations },
    spec,
  };
}

/** Returns the errors of a resource, and its v1 value as written and at Unix time `nowMs`. */
function convert(resource: Resource, nowMs: number) {
  const { updates, problems } = convertResources([applyDefaults(resource)]);
  const policies = updates.filter(({ key }) => key.type === "Policy");
  for (const { key, value } of policies) assert.deepEqual(validateV1(key, value), []);
  const value = stateInEffect(policies, nowMs)[0]?.value as Policy | undefined;
  return {
    written: policies[0]?.value as Policy,
    inEffect: value && { ...value, rollback: undefined },
    errors: problems.filter(({ severity }) => severity === "error").map(({ path }) => path?.at(-1)),
  };
}

for (const [apiVersion, kind, spec] of KINDS)
  test(`${kind} of ${apiVersion} equals its new version before the deadline, and its previous version from then on`, () => {
    const at = (nowMs: number, resource: Resource) => {
      const { inEffect, errors } = convert({ ...resource, apiVersion, kind }, nowMs);
      assert.deepEqual(errors, []);
      return inEffect;
    };
    const [old, current] = [at(0, policy(spec(80))), at(0, policy(spec(443)))];
    assert.notDeepEqual(old, current);
    assert.deepEqual(at(BEFORE, policy(spec(443), DEADLINE, spec(80))), current);
    assert.deepEqual(at(AFTER, policy(spec(443), DEADLINE, spec(80))), old);
    assert.deepEqual(at(BEFORE, policy(spec(443), DEADLINE)), current);
    assert.equal(at(AFTER, policy(spec(443), DEADLINE)), undefined);
    assert.deepEqual(at(AFTER, policy(spec(443), undefined, spec(80))), current, "removing the deadline confirms");
  });

test("an invalid new version still returns to the previous version", () => {
  const { inEffect } = convert(policy({ selecter: "a == 'b'" }, DEADLINE, calicoSpec(80)), AFTER);
  assert.deepEqual(inEffect, convert(policy(calicoSpec(80)), 0).inEffect);
});

test("an invalid previous spec is an error and fails closed, without changing the new version", () => {
  for (const previous of [
    { ...calicoSpec(80), selector: "a = 'b'" },
    "{",
    "[]",
    "null",
    `{"a":${"[".repeat(50_000)}${"]".repeat(50_000)}}`,
  ]) {
    const resource = policy(calicoSpec(443), DEADLINE, previous);
    assert.deepEqual(convert(resource, BEFORE).errors, ["bulrush.io/previous-spec"]);
    assert.deepEqual(convert(resource, BEFORE).inEffect, convert(policy(calicoSpec(443)), 0).inEffect);
    const actions = convert(resource, AFTER).inEffect?.inbound_rules.map(({ action }) => action);
    assert.equal(actions?.includes("allow"), false);
  }
});

test("a change with a malformed deadline is an error and never takes effect", () => {
  for (const deadline of ["", "5m", "2030-01-01", "2030-13-01T00:00:00Z", "2030-01-01T00:00:00"]) {
    const { errors, inEffect } = convert(policy(calicoSpec(443), deadline, calicoSpec(80)), 1);
    assert.deepEqual(errors, ["bulrush.io/confirm-by"]);
    assert.deepEqual(inEffect, convert(policy(calicoSpec(80)), 0).inEffect);
  }
});

test("the previous spec cannot use a tier or a performance hint that admission did not see", () => {
  const previous = { ...calicoSpec(80), tier: "security", performanceHints: ["AssumeNeededOnEveryNode"] };
  const { errors, inEffect } = convert(policy(calicoSpec(443), DEADLINE, previous), AFTER);
  assert.deepEqual(
    [errors, inEffect?.tier, inEffect?.performance_hints],
    [["bulrush.io/previous-spec"], "default", undefined],
  );
  const revertsTo = (tier: string) =>
    convert(policy({ ...calicoSpec(443), tier: "team" }, DEADLINE, { ...calicoSpec(80), tier }), AFTER).inEffect?.tier;
  assert.deepEqual(["team", "default", "team2", "tea", "default2"].map(revertsTo), [
    "team",
    "default",
    "team",
    "team",
    "team",
  ]);
});

test("withRollback() writes and removes both annotations, and keeps the others", () => {
  const withNote = (resource: Resource): Resource => ({
    ...resource,
    metadata: { ...resource.metadata, annotations: { ...resource.metadata.annotations, note: "a" } },
  });
  const pending = withNote(policy(calicoSpec(443), LATER, calicoSpec(1)));
  for (const [rollback, expected] of [
    [{ deadlineMs: DEADLINE_MS, previous: calicoSpec(80) }, policy(calicoSpec(443), DEADLINE, calicoSpec(80))],
    [{ deadlineMs: DEADLINE_MS }, policy(calicoSpec(443), DEADLINE)],
    [undefined, policy(calicoSpec(443))],
  ] as const)
    assert.deepEqual(withRollback(pending, rollback), withNote(expected));
  assert.deepEqual(withRollback(policy({}, DEADLINE), undefined).metadata, { name: "default" });
});

test("mapVersions() changes the previous spec too, unless it is malformed", () => {
  const addOrder = (version: Resource): Resource => ({ ...version, spec: { ...(version.spec as object), order: 1 } });
  const tier = { tier: "a" };
  assert.deepEqual(mapVersions(policy({}, LATER, tier), addOrder), policy({ order: 1 }, LATER, { ...tier, order: 1 }));
  assert.deepEqual(mapVersions(policy({}, LATER, "{"), addOrder), policy({ order: 1 }, LATER, "{"));
});

test("a staged policy never reverts, and a reverted creation leaves no key", () => {
  const staged = { ...policy(calicoSpec(443), DEADLINE, calicoSpec(80)), kind: "StagedNetworkPolicy" };
  assert.equal(convert(staged, AFTER).written.rollback, undefined);
  const { updates } = convertResources([applyDefaults(policy({}, DEADLINE))]);
  assert.equal(stateInEffect(updates, AFTER).length, stateInEffect(updates, BEFORE).length - 1);
});

test("the errors of both versions are reported, each once", () => {
  const invalid = { selector: "a = 'b'" };
  assert.deepEqual(convert(policy(invalid, DEADLINE, calicoSpec(80)), 0).errors, ["selector"]);
  const pending = policy(calicoSpec(443), DEADLINE, calicoSpec(80));
  const mislabeled = { ...pending, metadata: { ...pending.metadata, labels: { "not a key": "a" } } };
  assert.equal(convert(mislabeled, 0).errors.length, 1);
  assert.equal(convert(policy(calicoSpec(443), "soon"), 1).inEffect, undefined, "a creation with a malformed deadline");
});

test("no kind of policy can forge a rollback with a top-level field", () => {
  for (const [apiVersion, kind, spec] of KINDS)
    for (const written of [spec(443), { ...spec(443), unknown: 1 }]) {
      const forged = { ...policy(written), apiVersion, kind, rollback: { deadlineMs: 1, previous: spec(80) } };
      assert.equal(convert(forged, AFTER).written.rollback, undefined, kind);
    }
});

test("an agent that finds one version invalid keeps the other, and the deadline", () => {
  const [update] = convertResources([applyDefaults(policy(calicoSpec(443), DEADLINE, calicoSpec(80)))]).updates.filter(
    ({ key }) => key.type === "Policy",
  );
  const { rollback, ...written } = must(update, "the policy").value as Policy;
  const receive = (value: object) =>
    createWireValidator(() => {})([{ ...must(update, "the policy"), value: value as Policy }])[0]?.value as Policy;
  const invalid = { inbound_rules: [{ action: "allow", protocol: "unknown" }] };
  assert.deepEqual(receive({ ...written, ...invalid, rollback }).rollback, rollback);
  assert.deepEqual(receive({ ...written, rollback: { ...rollback, previous: { ...written, ...invalid } } }), {
    ...written,
    rollback: { deadlineMs: DEADLINE_MS, previous: { ...written, inbound_rules: [] } },
  });
});

test("the Services of the previous version stay on the stream", () => {
  const previous = { egress: [{ action: "Allow", destination: { services: { namespace: "a", name: "db" } } }] };
  assert.deepEqual(servicesNamedBy(convert(policy({}, DEADLINE, previous), 0).written), ["a/db"]);
});

const [A, B, C] = [calicoSpec(1), calicoSpec(2), calicoSpec(3)];
const PENDING = policy(B, DEADLINE, A);
const WRITES: readonly [string, Resource | undefined, Resource, number, "error" | "warning" | undefined][] = [
  ["a creation", undefined, policy(A, DEADLINE), BEFORE, undefined],
  ["a creation with a previous spec", undefined, policy(A, DEADLINE, B), BEFORE, "error"],
  ["an edit", policy(A), PENDING, BEFORE, undefined],
  [
    "an edit whose previous spec spells out the defaults",
    policy(A),
    policy(B, DEADLINE, { ...A, types: ["Ingress"] }),
    BEFORE,
    undefined,
  ],
  ["an edit with another previous spec", policy(C), PENDING, BEFORE, "error"],
  ["an edit without a previous spec", policy(A), policy(B, DEADLINE), BEFORE, "error"],
  ["an edit whose deadline has passed", policy(A), PENDING, AFTER, "error"],
  ["a deadline added to a planted previous spec", policy(B, undefined, A), PENDING, BEFORE, "error"],
  ["a swap of only the previous spec", PENDING, policy(B, DEADLINE, C), BEFORE, "error"],
  ["a second edit that returns to the confirmed version", PENDING, policy(C, LATER, A), BEFORE, undefined],
  ["a second edit that returns to the first", PENDING, policy(C, LATER, B), BEFORE, undefined],
  ["a second edit that returns to a reverted version", PENDING, policy(C, LATER, B), AFTER, "error"],
  ["a retry after the deadline", PENDING, policy(B, LATER, A), AFTER, undefined],
  ["an edit that keeps an expired deadline", PENDING, policy(C, DEADLINE, A), AFTER, "error"],
  ["an unchanged policy after the deadline", PENDING, PENDING, AFTER, "warning"],
  ["a return to the previous spec that keeps an expired deadline", PENDING, policy(A, DEADLINE, A), AFTER, undefined],
  ["a repeated edit that names itself as the previous spec", PENDING, policy(B, LATER, B), BEFORE, "error"],
  ["an edit that names itself as the previous spec", policy(A), policy(B, LATER, B), BEFORE, "error"],
  ["a deadline on an unchanged policy", policy(A), policy(A, LATER, A), BEFORE, undefined],
  ["a deadline on a network set", undefined, { ...policy({}, LATER), kind: "NetworkSet" }, BEFORE, "error"],
  ["a confirmation", PENDING, policy(B), BEFORE, undefined],
  ["a late confirmation", PENDING, policy(B), AFTER, "warning"],
];
for (const [name, stored, written, nowMs, expected] of WRITES)
  test(`checkRollback() reports ${expected ?? "nothing"} for ${name}`, () => {
    assert.equal(checkRollback(stored, written, nowMs)[0]?.severity, expected);
  });
