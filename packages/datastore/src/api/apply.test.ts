import assert from "node:assert/strict";
import { test } from "node:test";
import { resourceIdOf } from "@bulrush/convert";
import type { Resource } from "@bulrush/model";
import { DatastoreError, type DatastoreErrorCode } from "./errors.ts";
import { applyResource, isEquivalent } from "./apply.ts";
import { withWriteDefaults } from "./write-defaults.ts";
import type { DatastoreWriter, StoredResource } from "./writer.ts";

const V3 = "projectcalico.org/v3";
const { signal } = new AbortController();
const desired: Resource = { apiVersion: V3, kind: "Tier", metadata: { name: "t" }, spec: { order: 1 } };

function stored(order: number, revision: string): StoredResource {
  return { resource: { ...desired, spec: { order }, metadata: { name: "t", resourceVersion: revision } }, revision };
}

/** Returns a fake writer that replays the specified get results and write outcomes in order, and its call log. */
function scriptedWriter(gets: (StoredResource | undefined)[], writes: (DatastoreErrorCode | "done")[]) {
  const calls: string[] = [];
  const write = (call: string): Promise<StoredResource> => {
    calls.push(call);
    const outcome = writes.shift() ?? "done";
    if (outcome !== "done") return Promise.reject(new DatastoreError("no", { code: outcome }));
    return Promise.resolve(stored(1, "new"));
  };
  const writer: DatastoreWriter = {
    type: "file",
    get: () => {
      calls.push("get");
      return Promise.resolve(gets.length > 1 ? gets.shift() : gets[0]);
    },
    async *list() {},
    create: () => write("create"),
    update: (_resource, revision) => write(`update ${revision}`),
    delete: () => write("delete").then(() => undefined),
    close: () => Promise.resolve(),
  };
  return { writer, calls };
}

const rows: readonly [
  title: string,
  gets: (StoredResource | undefined)[],
  writes: DatastoreErrorCode[],
  outcome: string,
  calls: string[],
][] = [
  ["creates a missing resource", [undefined], [], "created", ["get", "create"]],
  ["updates a resource that differs", [stored(2, "5")], [], "configured", ["get", "update 5"]],
  ["skips the write when the resource is unchanged", [stored(1, "5")], [], "unchanged", ["get"]],
  [
    "rereads and retries after a conflict",
    [stored(2, "5"), stored(3, "6")],
    ["DATASTORE_CONFLICT"],
    "configured",
    ["get", "update 5", "get", "update 6"],
  ],
  [
    "updates a resource that was created concurrently",
    [undefined, stored(2, "5")],
    ["DATASTORE_ALREADY_EXISTS"],
    "configured",
    ["get", "create", "get", "update 5"],
  ],
  [
    "recreates a resource that was deleted concurrently",
    [stored(2, "5"), undefined],
    ["DATASTORE_NOT_FOUND"],
    "created",
    ["get", "update 5", "get", "create"],
  ],
  [
    "fails after ten conflicts",
    [stored(2, "5")],
    Array.from({ length: 10 }, () => "DATASTORE_CONFLICT" as const),
    "DATASTORE_CONFLICT",
    Array.from({ length: 10 }, () => ["get", "update 5"]).flat(),
  ],
  ["does not retry an invalid write", [undefined], ["DATASTORE_INVALID"], "DATASTORE_INVALID", ["get", "create"]],
];
for (const [title, gets, writes, outcome, expected] of rows) {
  test(`applyResource() ${title}`, async () => {
    const { writer, calls } = scriptedWriter(gets, writes);
    const result = await applyResource(writer, desired, signal).then(
      ({ action }) => action,
      (error: unknown) => (error as DatastoreError).code,
    );
    assert.deepEqual([result, calls], [outcome, expected]);
  });
}

test("applyResource() does not retry a conflict when resourceVersion is set", async () => {
  const { writer, calls } = scriptedWriter([stored(2, "5")], ["DATASTORE_CONFLICT"]);
  const versioned = { ...desired, metadata: { name: "t", resourceVersion: "4" } };
  await assert.rejects(applyResource(writer, versioned, signal), { code: "DATASTORE_CONFLICT" });
  assert.deepEqual(calls, ["get", "update 4"]);
});

const versionedCases: readonly [title: string, existing: StoredResource | undefined, edit: object, action: string][] = [
  ["creates a missing resource", undefined, {}, "created"],
  ["skips an unedited copy", stored(1, "4"), {}, "unchanged"],
  ["skips an older copy that differs only in status", stored(1, "5"), { status: { x: 1 } }, "unchanged"],
  ["writes the edited status of a current copy", stored(1, "4"), { status: { x: 1 } }, "configured"],
];
for (const [title, existing, edit, action] of versionedCases) {
  test(`applyResource() with a resourceVersion ${title}`, async () => {
    const copy = { ...stored(1, "4").resource, ...edit };
    assert.equal((await applyResource(scriptedWriter([existing], []).writer, copy, signal)).action, action);
  });
}

const equivalenceCases: readonly [title: string, a: object, b: object, expected: boolean][] = [
  ["applies defaults before comparing", { spec: {} }, { spec: { order: 1_000_000, defaultAction: "Deny" } }, true],
  ["ignores server-managed metadata", { metadata: { name: "t", uid: "u", generation: 4 } }, {}, true],
  ["ignores status", { status: { x: 1 } }, {}, true],
  ["compares labels", { metadata: { name: "t", labels: { a: "b" } } }, {}, false],
  ["treats both Calico API groups as equal", { apiVersion: "crd.projectcalico.org/v1" }, {}, true],
  ["compares the kind", { kind: "Profile" }, {}, false],
  ["treats IPAMConfig and IPAMConfiguration as one kind", { kind: "IPAMConfig" }, { kind: "IPAMConfiguration" }, true],
  ["compares the spec", { spec: { order: 2 } }, {}, false],
];
for (const [title, a, b, expected] of equivalenceCases) {
  test(`isEquivalent() ${title}`, () => {
    assert.equal(
      isEquivalent({ ...desired, spec: {}, ...a } as Resource, { ...desired, spec: {}, ...b } as Resource),
      expected,
    );
  });
}

test("resourceIdOf() sets a namespace only for namespaced kinds", () => {
  const namespaceOf = (kind: string, namespace?: string): string =>
    resourceIdOf({ apiVersion: V3, kind, metadata: { name: "x", ...(namespace !== undefined && { namespace }) } })
      .namespace;
  assert.deepEqual(
    [
      namespaceOf("NetworkPolicy"),
      namespaceOf("NetworkPolicy", "a"),
      namespaceOf("NetworkPolicy", ""),
      namespaceOf("Tier", "a"),
    ],
    ["default", "a", "default", ""],
  );
});

test("withWriteDefaults() sets the types, tier and tier label of a policy", () => {
  const policy: Resource = {
    apiVersion: V3,
    kind: "GlobalNetworkPolicy",
    metadata: { name: "p" },
    spec: { egress: [] },
  };
  const { metadata, spec } = withWriteDefaults(policy);
  assert.deepEqual(
    [metadata.labels, spec],
    [{ "projectcalico.org/tier": "default" }, { egress: [], tier: "default", types: ["Ingress"] }],
  );
  assert.equal(withWriteDefaults(desired).metadata.labels, undefined);
});

test("the status annotation does not make a resource differ from its manifest", () => {
  const annotated = (key: string): Resource => ({ ...desired, metadata: { name: "t", annotations: { [key]: "x" } } });
  assert.equal(isEquivalent(annotated("bulrush.io/status"), desired), true);
  assert.equal(isEquivalent(annotated("bulrush.io/other"), desired), false);
});
