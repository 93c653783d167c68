import assert from "node:assert/strict";
import { test } from "node:test";
import { confirmedVersion, withRollback } from "@bulrush/convert";
import { applyDefaults, type Resource } from "@bulrush/model";
import { withWriteDefaults } from "../api/write-defaults.ts";
import { readCrd, writeCrd } from "./crd-codec.ts";
import { translateUid } from "./uid.ts";

const UID = "9d9d0b10-6a4b-4d3c-8f12-0123456789ab";
const OWNER_UID = "1f4b7a52-3c1d-4e8f-9a0b-aabbccddeeff";

/** A v3 policy that uses every supported metadata field. */
const POLICY: Resource = {
  apiVersion: "projectcalico.org/v3",
  kind: "NetworkPolicy",
  metadata: {
    name: "web",
    namespace: "shop",
    resourceVersion: "7",
    uid: UID,
    creationTimestamp: "2026-01-01T00:00:00Z",
    labels: { team: "a", "projectcalico.org/tier": "default" },
    annotations: { note: "mine", "operator.tigera.io/x": "1" },
    ownerReferences: [
      { apiVersion: "projectcalico.org/v3", kind: "Tier", name: "t", uid: OWNER_UID },
      { apiVersion: "v1", kind: "Pod", name: "p", uid: OWNER_UID },
    ],
    finalizers: ["x/y"],
  } as Resource["metadata"],
  spec: { tier: "default", selector: "all()", types: ["Ingress"] },
};

/** The stored CRD form of the test policy, without annotations. */
const STORED = {
  apiVersion: "crd.projectcalico.org/v1",
  kind: "NetworkPolicy",
  metadata: {
    name: "web",
    namespace: "shop",
    resourceVersion: "7",
    uid: translateUid(UID),
    labels: { "projectcalico.org/tier": "default" },
    ownerReferences: [
      { apiVersion: "crd.projectcalico.org/v1", kind: "Tier", name: "t", uid: translateUid(OWNER_UID) },
      { apiVersion: "v1", kind: "Pod", name: "p", uid: OWNER_UID },
    ],
  },
  spec: { tier: "default", selector: "all()", types: ["Ingress"] },
};

test("writeCrd() moves user metadata to an annotation and keeps Calico's labels on the object", () => {
  const { metadata, ...rest } = writeCrd(POLICY);
  const { annotations = {}, ...objectMetadata } = metadata;
  const { "projectcalico.org/metadata": text = "", ...others } = annotations;
  assert.deepEqual({ ...rest, metadata: objectMetadata }, STORED);
  assert.deepEqual(others, { "operator.tigera.io/x": "1" });
  const { namespace: _, resourceVersion: __, uid: ___, ...annotated } = POLICY.metadata;
  assert.deepEqual(JSON.parse(text), annotated);
});

test("writeCrd() records the name in the annotation only for policies", () => {
  const tier = { ...POLICY, kind: "Tier", metadata: { name: "t", labels: { a: "b" } } };
  assert.equal(writeCrd(tier).metadata.annotations?.["projectcalico.org/metadata"], '{"labels":{"a":"b"}}');
});

test("writeCrd() and readCrd() round-trip", () => {
  assert.deepEqual(readCrd(writeCrd(POLICY)), POLICY);
});

test("readCrd() reads a policy as Calico's client writes it", () => {
  const read = readCrd({
    apiVersion: "crd.projectcalico.org/v1",
    kind: "GlobalNetworkPolicy",
    metadata: {
      name: "default.allow-dns",
      uid: translateUid(UID),
      resourceVersion: "12",
      creationTimestamp: "2026-02-02T00:00:00Z",
      annotations: {
        "projectcalico.org/metadata": '{"name":"allow-dns","labels":{"team":"a"},"creationTimestamp":null}',
      },
    },
    spec: { order: 10, types: ["Egress"] },
  });
  assert.deepEqual(read, {
    apiVersion: "projectcalico.org/v3",
    kind: "GlobalNetworkPolicy",
    metadata: {
      name: "allow-dns",
      uid: UID,
      resourceVersion: "12",
      creationTimestamp: "2026-02-02T00:00:00Z",
      labels: { team: "a" },
    },
    spec: { order: 10, types: ["Egress"] },
  });
});

test("readCrd() merges object metadata with annotated metadata, preferring the annotation", () => {
  const read = readCrd({
    apiVersion: "crd.projectcalico.org/v1",
    kind: "Tier",
    metadata: {
      name: "t",
      labels: { a: "object", b: "object" },
      annotations: { c: "object", "projectcalico.org/metadata": '{"labels":{"a":"user"},"annotations":{"d":"user"}}' },
    },
  });
  assert.deepEqual(read.metadata.labels, { a: "user", b: "object" });
  assert.deepEqual(read.metadata.annotations, { c: "object", d: "user" });
});

test("readCrd() takes no deadline or previous spec from the metadata annotation, however it is spelled", () => {
  const nested = String.raw`{"annotations":{"bulrush.io\/confirm-by":"x","bulrush.io/previous-spe\u0063":"{}","a":"b"}}`;
  const metadata = { name: "p", annotations: { "projectcalico.org/metadata": nested } };
  assert.deepEqual(readCrd({ ...STORED, metadata }).metadata.annotations, { a: "b" });
});

test("a previous spec without types means what it meant in the API version in which it was written", () => {
  const previous = { ingress: [{ action: "Allow" }] };
  const change = (resource: Resource): Resource =>
    withRollback({ ...resource, spec: { order: 1 } }, { deadlineMs: 1000, previous });
  const typesOf = (stored: Resource): unknown =>
    (applyDefaults(confirmedVersion(readCrd(stored)) ?? assert.fail()).spec as { types: unknown }).types;
  assert.deepEqual(typesOf({ ...STORED, spec: previous }), ["Ingress", "Egress"]);
  assert.deepEqual(typesOf(change(STORED)), ["Ingress", "Egress"]);
  assert.deepEqual(typesOf(writeCrd(withWriteDefaults(change(POLICY)))), ["Ingress"]);
});

const NAMES: readonly (readonly [kind: string, name: string, spec: object, want: string])[] = [
  ["NetworkPolicy", "default.web", {}, "web"],
  ["NetworkPolicy", "default.web", { tier: "default" }, "web"],
  ["NetworkPolicy", "default.web", { tier: "prod" }, "default.web"],
  ["NetworkPolicy", "web", {}, "web"],
  ["StagedGlobalNetworkPolicy", "default.web", {}, "web"],
  ["StagedKubernetesNetworkPolicy", "default.web", {}, "default.web"],
  ["Tier", "default.web", {}, "default.web"],
];

for (const [kind, name, spec, want] of NAMES) {
  test(`readCrd() names ${kind} ${name} "${want}" when the spec is ${JSON.stringify(spec)}`, () => {
    const read = readCrd({ apiVersion: "crd.projectcalico.org/v1", kind, metadata: { name }, spec });
    assert.equal(read.metadata.name, want);
  });
}

for (const text of [
  "",
  "no JSON",
  "5",
  "null",
  '{"labels":"x","annotations":{"a":1},"name":5,"creationTimestamp":7}',
]) {
  test(`readCrd() ignores the malformed annotation ${JSON.stringify(text)}`, () => {
    const metadata = { name: "t", uid: "no UUID", annotations: { "projectcalico.org/metadata": text } };
    const read = readCrd({ apiVersion: "crd.projectcalico.org/v1", kind: "NetworkPolicy", metadata });
    assert.equal(read.metadata.name, "t");
    assert.equal(read.metadata.uid, "no UUID");
    assert.equal(read.metadata.labels, undefined);
  });
}

test("readCrd() returns a resource from another API group unchanged", () => {
  assert.equal(readCrd(POLICY), POLICY);
});
