import assert from "node:assert/strict";
import { test } from "node:test";
import { BudgetLedger, convertResources, DEFAULT_BUDGET } from "@bulrush/convert";
import { applyDefaults, type Resource } from "@bulrush/model";
import type { AdmissionDecision } from "@bulrush/server-runtime";
import { parseReview } from "@bulrush/server-runtime/admission";
import { review } from "./review.ts";
import { decisionOf } from "./webhook-server.ts";

const NOW_MS = Date.parse("2030-01-01T00:00:00Z");
const BUDGET = { ...DEFAULT_BUDGET, rules: 10 };

function object(kind: string, id: string, spec: object, metadata: object = {}): Resource {
  const [name = "", namespace] = id.split("/").reverse();
  const apiVersion = "projectcalico.org/v3";
  return applyDefaults({ apiVersion, kind, metadata: { name, ...(namespace && { namespace }), ...metadata }, spec });
}

function admit(
  written: Resource | null,
  oldObject: Resource | null = null,
  ledger = new BudgetLedger(BUDGET),
): AdmissionDecision {
  const request = parseReview(Buffer.from(JSON.stringify({ request: { uid: "1", object: written, oldObject } })));
  return decisionOf(review(request ?? assert.fail(), { nowMs: NOW_MS, budget: BUDGET }), ledger);
}

const withMetadata = (resource: Resource, metadata: object): Resource => ({
  ...resource,
  metadata: { ...resource.metadata, ...metadata },
});

test("refuses an invalid object with the field and the reason, but not its deletion or an edit of its metadata", () => {
  const invalid = object("GlobalNetworkPolicy", "g", { selecter: "all()" }, { finalizers: ["a/b"] });
  const message = 'spec.selecter: Unknown field; did you mean "selector"?';
  assert.deepEqual(admit(invalid), { uid: "1", allowed: false, status: { code: 403, message }, warnings: [] });
  assert.equal(admit(invalid, object("GlobalNetworkPolicy", "g", {})).allowed, false);
  assert.equal(admit({ ...invalid, spec: { selecter: "has(a)" } }, invalid).allowed, false);
  assert.equal(admit(null, invalid).allowed, true);
  assert.equal(admit(withMetadata(invalid, { finalizers: [] }), invalid).allowed, true);
  const terminating = withMetadata(invalid, { deletionTimestamp: "2030-01-01T00:00:00Z" });
  const rewritten = { ...withMetadata(terminating, { finalizers: [] }), spec: { selecter: "all()", selector: "" } };
  assert.equal(admit(rewritten, terminating).allowed, true);
  assert.deepEqual(admit(withMetadata(invalid, { labels: { a: "b" } }), invalid).warnings, [message]);
  assert.equal(admit(withMetadata(invalid, { labels: { a: "b" } }), invalid).allowed, true);
});

test("only an object that is already invalid may stay invalid, also while it is being deleted", () => {
  const terminating = { deletionTimestamp: "2030-01-01T00:00:00Z", finalizers: ["a/b"] };
  const [valid, invalid, otherInvalid] = [{ selector: "has(a)" }, { selecter: "has(a)" }, { selecter: "has(b)" }];
  const badLabel = { labels: { "not a key": "b" } };
  for (const [name, oldSpec, spec, oldMetadata, metadata, isAllowed] of [
    ["a valid edit during deletion", valid, {}, terminating, terminating, true],
    ["an invalid spec during deletion", valid, invalid, terminating, terminating, false],
    ["an invalid label during deletion", valid, valid, terminating, { ...terminating, ...badLabel }, false],
    ["an invalid label on an unchanged spec", valid, valid, {}, badLabel, false],
    ["another invalid spec", invalid, otherInvalid, {}, {}, false],
    ["another invalid spec during deletion", invalid, otherInvalid, terminating, terminating, true],
    ["a creation with a deletion time", undefined, invalid, {}, terminating, false],
  ] as const) {
    const old = oldSpec ? object("GlobalNetworkPolicy", "g", oldSpec, oldMetadata) : null;
    assert.equal(admit(object("GlobalNetworkPolicy", "g", spec, metadata), old).allowed, isAllowed, name);
  }
});

test("refuses what an API server has accepted of its own kinds only if it would fail closed", () => {
  const policy = (ipBlock: object): Resource => ({
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "p", namespace: "a" },
    spec: { podSelector: {}, ingress: [{ from: [{ ipBlock }] }] },
  });
  const clusterPolicy = (peer: object): Resource => ({
    apiVersion: "policy.networking.k8s.io/v1alpha2",
    kind: "ClusterNetworkPolicy",
    metadata: { name: "p" },
    spec: { tier: "Admin", priority: 1, subject: { namespaces: {} }, egress: [{ action: "Deny", to: [peer] }] },
  });
  for (const [written, isAllowed] of [
    [policy({ cidr: "172.20.3.9/24", except: ["172.20.3.130/25"] }), true],
    [policy({ cidr: "172.020.003.000/24" }), true],
    [policy({ cidr: "::ffff:172.20.3.0/120" }), true],
    [policy({ cidr: "172.20.3.0/24", except: ["::ffff:172.20.3.0/120"] }), true],
    [policy({ cidr: "172.20.3.0/33" }), false],
    [clusterPolicy({ networks: ["172.20.3.9/24"] }), true],
    [clusterPolicy({ networks: ["172.20.3.9"] }), true],
    [clusterPolicy({ domainNames: ["example.com"] }), false],
    // Bulrush is the only validator of Calico's kinds.
    [object("NetworkSet", "a/s", { nets: ["172.20.3.0/24"] }), true],
    [
      object("GlobalNetworkPolicy", "g", { ingress: [{ action: "Allow", source: { nets: ["172.20.3.9/24"] } }] }),
      false,
    ],
  ] as const)
    assert.equal(admit(written).allowed, isAllowed, JSON.stringify(written.spec));
});

test("refuses a misspelled field that only kubectl's annotation still has, when the annotation changes", () => {
  const applied = (spec: object, apiVersion = "networking.k8s.io/v1", text?: string): Resource => {
    const header = { apiVersion, kind: "NetworkPolicy", metadata: { name: "p", namespace: "a" } };
    const annotations = {
      "kubectl.kubernetes.io/last-applied-configuration": text ?? JSON.stringify({ ...header, spec }),
    };
    return withMetadata({ ...header, spec: {} }, { annotations });
  };
  const [correct, misspelled] = [applied({ ingress: [] }), applied({ ingres: [] })];
  for (const old of [null, correct])
    assert.match(admit(misspelled, old).status?.message ?? "", /^spec.ingres: Unknown/);
  for (const [written, old] of [
    [correct, null],
    [applied({ ingress: 1 }), null],
    [applied({}, undefined, "{"), null],
    [applied({ ingres: [] }, "projectcalico.org/v3"), null],
    [withMetadata(misspelled, { labels: { a: "b" } }), misspelled],
  ] as const)
    assert.equal(admit(written, old).status, undefined);
});

test("refuses a previous spec that is not the version being replaced, also on an invalid policy", () => {
  for (const spec of [{ selector: "has(a)" }, { selecter: "has(a)" }]) {
    const stored = object("GlobalNetworkPolicy", "g", spec);
    const annotations = { "bulrush.io/confirm-by": "2030-01-01T00:05:00Z", "bulrush.io/previous-spec": '{"order":1}' };
    assert.match(admit(withMetadata(stored, { annotations }), stored).status?.message ?? "", /Must equal the spec/);
  }
});

test("refuses a write that a pending deadline would undo, and admits every other", () => {
  const [old, tried, other] = [{ selector: "has(a)" }, { selector: "has(b)" }, { selector: "has(c)" }];
  const previous = JSON.stringify({ ...old, metadata: { "labels/tried": null } });
  const deadline = { "bulrush.io/confirm-by": "2030-01-01T00:05:00Z" };
  const edit = { labels: { tried: "1" }, annotations: { ...deadline, "bulrush.io/previous-spec": previous } };
  const creation = { annotations: deadline };
  const later = { annotations: { ...edit.annotations, "bulrush.io/confirm-by": "2030-01-01T00:06:00Z" } };
  const terminating = { ...edit, deletionTimestamp: "2030-01-01T00:00:00Z" };
  for (const [name, before, spec, after, isRefused] of [
    ["another spec", edit, other, edit, true],
    ["another spec of a new policy", creation, other, creation, true],
    ["a label that the deadline restores", edit, tried, { ...edit, labels: { tried: "2" } }, true],
    ["another label", edit, tried, { ...edit, labels: { tried: "1", team: "a" } }, false],
    ["a finalizer", edit, tried, { ...edit, finalizers: ["a/b"] }, false],
    ["the previous spec", edit, old, edit, false],
    ["another spec without the deadline", edit, other, {}, false],
    ["another spec with a deadline of its own", edit, other, later, false],
    ["another spec during deletion", terminating, other, terminating, false],
  ] as const) {
    const { status } = admit(
      object("GlobalNetworkPolicy", "g", spec, after),
      object("GlobalNetworkPolicy", "g", tried, before),
    );
    assert.match(
      status?.message ?? "admitted",
      isRefused ? /00:05:00Z, which would undo this write/ : /^admitted$/,
      name,
    );
  }
});

test("warns from 80% of a namespace's budget, refuses a write beyond it, and lets a namespace shrink", () => {
  const policy = (id: string, rules: number): Resource =>
    object("NetworkPolicy", id, {
      ingress: Array.from({ length: rules }, () => ({ action: "Allow", protocol: "TCP" })),
    });
  const ledger = convertResources([policy("a/p", 6), policy("b/p", 9), policy("b/q", 9)], { budget: BUDGET }).ledger;
  assert.deepEqual(admit(policy("a/new", 1), null, ledger).warnings, []);
  assert.deepEqual(admit(policy("a/new", 2), null, ledger).warnings, [
    "Namespace a uses 80% of its budget: 8 of 10 rules",
  ]);
  assert.match(admit(policy("a/new", 5), null, ledger).status?.message ?? "", /would exceed .* 11 of 10 rules/);
  assert.equal(admit(policy("a/p", 10), policy("a/p", 6), ledger).allowed, true);
  assert.equal(admit(policy("b/q", 8), policy("b/q", 9), ledger).allowed, true);
  assert.equal(admit(policy("a/new", 11)).allowed, false);
});

test("keeps warnings within the API server's limits", () => {
  const fields = Array.from({ length: 100 }, (_, i) => [`\n${i}${"x".repeat(300)}`, true] as const);
  const invalid = object("GlobalNetworkPolicy", "g", Object.fromEntries(fields));
  const { warnings } = admit(withMetadata(invalid, { labels: { a: "b" } }), invalid);
  assert.match(warnings.at(-1) ?? "", /^\d+ more/);
  assert.ok(warnings.join("").length <= 4096 && warnings.every((text) => /^.{1,256}$/.test(text)));
});

test("a warning alone does not make a stored object count as invalid", () => {
  const terminating = { deletionTimestamp: "2030-01-01T00:00:00Z" };
  const warned = {
    ...object("NetworkPolicy", "a/p", {}, terminating),
    apiVersion: "networking.k8s.io/v1",
    spec: {
      podSelector: {},
      ingress: [{ from: [{ ipBlock: { cidr: "172.20.3.0/24", except: ["::ffff:172.20.3.0/120"] } }] }],
    },
  };
  assert.deepEqual([admit(warned).allowed, admit(warned).warnings.length > 0], [true, true]);
  const invalid = {
    ...warned,
    spec: { podSelector: {}, ingress: [{ from: [{ ipBlock: { cidr: "172.20.3.0/33" } }] }] },
  };
  assert.equal(admit(invalid, warned).allowed, false);
  assert.equal(admit(withMetadata(invalid, { annotations: { a: "b" } }), invalid).allowed, true);
});

test("leaves lint warnings to the manager", () => {
  const onlyLogs = object("NetworkPolicy", "a/p", { ingress: [{ action: "Log" }] });
  assert.deepEqual(admit(onlyLogs), { uid: "1", allowed: true, warnings: [] });
});

test("a new or changed policy needs its API group to be in use, but a cleanup or a migration does not", () => {
  const requiredGroup = (written: Resource | null, oldObject: Resource | null = null): string | undefined => {
    const request = parseReview(Buffer.from(JSON.stringify({ request: { uid: "1", object: written, oldObject } })));
    return review(request ?? assert.fail(), { nowMs: NOW_MS, budget: BUDGET }).requiredGroup;
  };
  const policy = object("GlobalNetworkPolicy", "g", {}, { finalizers: ["a/b"] });
  const changed = { ...policy, spec: { selector: "has(a)" } };
  const terminating = { deletionTimestamp: "2030-01-01T00:00:00Z" };
  const migrated = { annotations: { "migration.projectcalico.org/migrated-by": "1" } };
  assert.equal(requiredGroup(policy), "projectcalico.org/v3");
  assert.equal(requiredGroup(changed, policy), "projectcalico.org/v3");
  assert.equal(requiredGroup(null, policy), undefined);
  assert.equal(requiredGroup(withMetadata(policy, { finalizers: [] }), policy), undefined);
  assert.equal(requiredGroup(withMetadata(changed, terminating), withMetadata(policy, terminating)), undefined);
  assert.equal(requiredGroup(withMetadata(policy, migrated)), undefined);
  assert.equal(requiredGroup(object("Tier", "t", { order: 1 })), undefined);
});
