import assert from "node:assert/strict";
import { test } from "node:test";
import { review } from "./review.ts";

const DEADLINE_MS = Date.UTC(2030, 0, 1);
const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";
const HEADER = { apiVersion: "crd.projectcalico.org/v1", kind: "GlobalNetworkPolicy" };
const [OLD, NEW] = [{ order: 1, ingress: [{ action: "Deny" }] }, { order: 2 }];
const CREATION = { "bulrush.io/confirm-by": "2030-01-01T00:00:00Z" };
const EDIT = { ...CREATION, "bulrush.io/previous-spec": JSON.stringify(OLD) };
const applied = (spec: object) => ({ [LAST_APPLIED]: JSON.stringify({ ...HEADER, metadata: { name: "p" }, spec }) });
const policy = (spec: object, annotations: object) => ({ ...HEADER, metadata: { name: "p", annotations }, spec });

function isAdmitted(oldObject: object, object: object | null, nowMs: number, account = "bulrush-manager"): boolean {
  const userInfo = { username: `system:serviceaccount:moved:${account}` };
  const request = { uid: "1", userInfo, object, oldObject } as Parameters<typeof review>[0];
  return review(request, { nowMs, budget: undefined }).errors.length === 0;
}

test("admits from the manager only the recorded previous spec or the deletion, and only from the deadline", () => {
  const restored = policy(OLD, { ...EDIT, ...applied(OLD) });
  const previous = JSON.stringify({ ...OLD, metadata: { "labels/a": "old", "labels/b": null } });
  const labeled = (spec: object, labels: object) => {
    const object = policy(spec, { ...CREATION, "bulrush.io/previous-spec": previous });
    return { ...object, metadata: { ...object.metadata, labels } };
  };
  const malformed = { ...CREATION, "bulrush.io/previous-spec": "{" };
  // The API server's limit on annotations has no room for a second copy of this spec.
  const large = { ingress: [{ action: "Deny", source: { nets: Array(10_000).fill("192.0.2.0/24") } }] };
  const largeEdit = { ...CREATION, "bulrush.io/previous-spec": JSON.stringify(large) };
  const rows: readonly [stored: object, written: object | null, when: "always" | "expired" | "never"][] = [
    [policy(NEW, EDIT), policy(OLD, EDIT), "expired"],
    [labeled(NEW, { a: "new", b: "new" }), labeled(OLD, { a: "old" }), "expired"],
    [labeled(NEW, { a: "new" }), labeled(OLD, { a: "other" }), "never"],
    [labeled(NEW, { a: "new", c: "theirs" }), labeled(OLD, { a: "old" }), "never"],
    [policy(NEW, { ...EDIT, ...applied(NEW) }), restored, "expired"],
    [restored, policy(OLD, applied(OLD)), "expired"],
    [policy(NEW, { ...largeEdit, ...applied(NEW) }), policy(large, { ...largeEdit, ...applied(NEW) }), "expired"],
    [policy(NEW, CREATION), null, "expired"],
    [policy(NEW, EDIT), policy(NEW, { ...EDIT, "bulrush.io/status": "x" }), "always"],
    [policy(NEW, EDIT), policy({ ...OLD, order: 10 }, EDIT), "never"],
    // In this API group, a policy without types also isolates egress.
    [policy(NEW, EDIT), policy({ ...OLD, types: ["Ingress"] }, EDIT), "never"],
    [policy(NEW, EDIT), policy(OLD, { ...EDIT, ...applied(NEW) }), "never"],
    [policy(NEW, EDIT), policy(NEW, {}), "never"],
    [policy(NEW, EDIT), null, "never"],
    [restored, null, "never"],
    [policy(NEW, CREATION), policy(NEW, {}), "never"],
    [policy(NEW, malformed), null, "never"],
    [policy(NEW, { "bulrush.io/confirm-by": "soon" }), null, "never"],
    [policy(NEW, {}), null, "never"],
    [policy(NEW, {}), policy(OLD, {}), "never"],
  ];
  for (const [stored, written, when] of rows)
    assert.deepEqual(
      [DEADLINE_MS - 1, DEADLINE_MS].map((nowMs) => isAdmitted(stored, written, nowMs)),
      [when === "always", when !== "never"],
      JSON.stringify([stored, written]),
    );
  assert.equal(isAdmitted(policy(NEW, {}), policy(OLD, {}), 0, "bulrush-manager2"), true);
});
