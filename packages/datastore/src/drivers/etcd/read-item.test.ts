import assert from "node:assert/strict";
import { test } from "node:test";
import type { DatastoreKind, Resource } from "@bulrush/model";
import { DATASTORE_KINDS } from "@bulrush/model/testing";
import fc from "fast-check";
import type { EtcdKeyValue } from "./client/messages.ts";
import { etcdKeyOf, rangeOf } from "./key-layout.ts";
import { readItem, readEtcdEntry } from "./read-item.ts";
import { serializeEtcdValue } from "./write-value.ts";

const V3 = "/calico/resources/v3/projectcalico.org";

function entry(key: string, value: unknown): EtcdKeyValue {
  const text = typeof value === "string" ? value : JSON.stringify(value);
  return { key: Buffer.from(key), value: Buffer.from(text), create_revision: 3n, mod_revision: 7n };
}

function policy(metadata: object, spec: object = {}): object {
  return { kind: "NetworkPolicy", apiVersion: "projectcalico.org/v3", metadata, spec };
}

/** Stored policy names and annotations, and the original name expected for each combination. */
const NAMES: readonly (readonly [
  title: string,
  key: string,
  annotatedName: string | undefined,
  tier: string | undefined,
  want: string,
])[] = [
  ["uses the policy name from the annotation", "default.web", "web", "default", "web"],
  ["keeps the default. prefix of an annotated policy name", "default.web", "default.web", "default", "default.web"],
  [
    "strips the default. prefix from an unannotated policy in the default tier",
    "default.web",
    undefined,
    "default",
    "web",
  ],
  ["strips the default. prefix from an unannotated policy without a tier", "default.web", undefined, undefined, "web"],
  ["keeps the default. prefix of a policy in another tier", "default.web", undefined, "sec", "default.web"],
  ["keeps an unprefixed policy name", "web", undefined, "default", "web"],
  ["keeps the policy name when the annotation is invalid JSON", "web", "\u0000", "default", "web"],
];

for (const [title, key, annotatedName, tier, want] of NAMES) {
  test(`readItem() ${title}`, () => {
    const text = annotatedName === "\u0000" ? "{" : JSON.stringify({ name: annotatedName });
    const annotations = annotatedName === undefined ? undefined : { "projectcalico.org/metadata": text, own: "x" };
    const value = policy({ name: key, namespace: "ns", annotations }, tier === undefined ? {} : { tier });
    const item = readItem("NetworkPolicy", entry(`${V3}/networkpolicies/ns/${key}`, value));
    assert.equal(item?.name, key);
    assert.equal(item?.value?.metadata.name, want);
    assert.deepEqual(item?.value?.metadata.annotations, annotatedName === undefined ? undefined : { own: "x" });
    assert.equal(item?.issues, undefined);
  });
}

test("readItem() returns the modification revision and applies defaults", () => {
  const value = policy(
    { name: "p", namespace: "other", resourceVersion: "1", creationTimestamp: null },
    { egress: [{ action: "Allow" }] },
  );
  const item = readItem("NetworkPolicy", entry(`${V3}/networkpolicies/ns/p`, value));
  assert.deepEqual(item, {
    kind: "NetworkPolicy",
    namespace: "ns",
    name: "p",
    revision: "7",
    subject: { kind: "NetworkPolicy", namespace: "ns", name: "p" },
    value: {
      apiVersion: "projectcalico.org/v3",
      kind: "NetworkPolicy",
      metadata: { name: "p", namespace: "ns", resourceVersion: "7" },
      spec: { egress: [{ action: "Allow" }], tier: "default", types: ["Ingress", "Egress"] },
    },
  });
});

/** Malformed stored values and the field that each error should identify. */
const MALFORMED: readonly (readonly [string, string | object, field: string])[] = [
  ["is invalid JSON", "{", ""],
  ["is a list", "[]", ""],
  ["is empty", "", ""],
  [
    "has the wrong apiVersion",
    { kind: "NetworkPolicy", apiVersion: "projectcalico.org/v4", metadata: {} },
    "apiVersion",
  ],
  ["has the wrong kind", { kind: "Tier", apiVersion: "projectcalico.org/v3", metadata: {} }, "kind"],
];

for (const [title, value, field] of MALFORMED) {
  test(`readItem() reports a policy that ${title}`, () => {
    const item = readItem("NetworkPolicy", entry(`${V3}/networkpolicies/ns/p`, value));
    assert.equal(item?.value, undefined);
    assert.equal(item?.name, "p");
    assert.equal(item?.issues?.[0]?.severity, "error");
    assert.ok(item?.issues?.[0]?.path.join(".").startsWith(field));
    assert.equal(readEtcdEntry("NetworkPolicy", entry(`${V3}/networkpolicies/ns/p`, value)), undefined);
  });
}

test("readItem() drops a non-string label but keeps the policy", () => {
  const value = policy({ name: "p", namespace: "ns", labels: { good: "yes", bad: 5 } });
  const item = readItem("NetworkPolicy", entry(`${V3}/networkpolicies/ns/p`, value));
  assert.deepEqual(item?.value?.metadata.labels, { good: "yes" });
  assert.deepEqual(item?.issues, [
    { severity: "warning", path: ["metadata", "labels", "bad"], message: "Expected a quoted string, found 5" },
  ]);
});

test("readItem() returns undefined for a key of another kind", () => {
  assert.equal(readItem("Tier", entry(`${V3}/networkpolicies/ns/p`, policy({}))), undefined);
});

/** Stored IPAM values and their equivalent specs. */
const IPAM: readonly (readonly [DatastoreKind, key: string, value: string, name: string, spec: object])[] = [
  [
    "BlockAffinity",
    "/calico/ipam/v2/host/n1/ipv4/block/10.0.0.0-26",
    '{"state":"confirmed"}',
    "n1-10-0-0-0-26",
    { state: "confirmed", node: "n1", type: "host", cidr: "10.0.0.0/26" },
  ],
  [
    "BlockAffinity",
    "/calico/ipam/v2/virtual/lb/ipv4/block/10.0.0.0-26",
    "",
    "lb-10-0-0-0-26",
    { state: "", node: "lb", type: "virtual", cidr: "10.0.0.0/26" },
  ],
  [
    "IPAMBlock",
    "/calico/ipam/v2/assignment/ipv4/block/10.0.0.0-30",
    '{"cidr":"10.0.0.0/30","affinity":"host:n1","allocations":[0,null],"unallocated":[1],"attributes":[{"handle_id":"h","secondary":{"node":"n1"}}]}',
    "10-0-0-0-30",
    {
      cidr: "10.0.0.0/30",
      affinity: "host:n1",
      allocations: [0, null],
      unallocated: [1],
      attributes: [{ handle_id: "h", secondary: { node: "n1" } }],
    },
  ],
  [
    "IPAMHandle",
    "/calico/ipam/v2/handle/h",
    '{"block":{"10.0.0.0/30":1}}',
    "h",
    { block: { "10.0.0.0/30": 1 }, handleID: "h" },
  ],
  [
    "IPAMConfig",
    "/calico/ipam/v2/config",
    '{"strict_affinity":true,"auto_allocate_blocks":true,"maxBlocksPerHost":20}',
    "default",
    { strictAffinity: true, autoAllocateBlocks: true, maxBlocksPerHost: 20 },
  ],
];

test("readItem() treats null lists in an IPAM block as empty", () => {
  const value = '{"cidr":"10.0.0.0/30","allocations":null,"unallocated":null,"attributes":null}';
  const item = readItem("IPAMBlock", entry("/calico/ipam/v2/assignment/ipv4/block/10.0.0.0-30", value));
  assert.deepEqual(item?.value?.spec, { cidr: "10.0.0.0/30", allocations: [], unallocated: [], attributes: [] });
});

for (const [kind, key, value, name, spec] of IPAM) {
  test(`readItem() and writeValue() round-trip ${kind} ${name}`, () => {
    const item = readItem(kind, entry(key, value));
    assert.equal(item?.name, name);
    assert.deepEqual(item?.value?.spec, spec);
    assert.ok(item?.value !== undefined);
    const written = JSON.parse(serializeEtcdValue(kind, item.value).toString()) as unknown;
    assert.deepEqual(written, value === "" ? { state: "" } : JSON.parse(value));
  });
}

test("writeValue() omits server-managed fields and records the policy name in an annotation", () => {
  const resource = {
    apiVersion: "projectcalico.org/v3",
    kind: "GlobalNetworkPolicy",
    metadata: { name: "g", uid: "u", resourceVersion: "9", managedFields: [{}], annotations: { own: "x" } },
    spec: {},
  } as Resource;
  assert.deepEqual(JSON.parse(serializeEtcdValue("GlobalNetworkPolicy", resource).toString()), {
    apiVersion: "projectcalico.org/v3",
    kind: "GlobalNetworkPolicy",
    metadata: { name: "g", uid: "u", annotations: { own: "x", "projectcalico.org/metadata": '{"name":"g"}' } },
    spec: {},
  });
});

test("writeValue() and readStored() round-trip every non-IPAM kind", () => {
  const kinds = DATASTORE_KINDS.filter(
    (kind) => rangeOf(kind) !== undefined && !kind.startsWith("IPAM") && kind !== "BlockAffinity",
  );
  const text = fc.string({ maxLength: 20 });
  const json = fc.dictionary(text, fc.oneof(text, fc.integer(), fc.boolean(), fc.array(text)), {
    noNullPrototype: true,
  });
  const strings = fc.dictionary(fc.string({ minLength: 1, maxLength: 10 }), text, { noNullPrototype: true });
  fc.assert(
    fc.property(fc.constantFrom(...kinds), fc.boolean(), json, strings, (kind, isPrefixed, spec, labels) => {
      const name = isPrefixed ? "default.x" : "x";
      const id = [
        { namespace: "ns", name },
        { namespace: "", name },
      ].find((candidate) => etcdKeyOf(kind, candidate, {}) !== undefined);
      assert.ok(id !== undefined);
      const { namespace } = id;
      const metadata = { name, ...(namespace !== "" && { namespace }), labels };
      const resource: Resource = {
        apiVersion: "projectcalico.org/v3",
        kind,
        metadata,
        spec: { ...spec, types: ["Egress"] },
      };
      const stored = entry(etcdKeyOf(kind, id, {}) ?? "", serializeEtcdValue(kind, resource).toString());
      const read = readEtcdEntry(kind, stored);
      assert.deepEqual(read, { ...resource, metadata: { ...metadata, resourceVersion: "7" } });
    }),
  );
});

test("readItem() never throws for arbitrary keys and values", () => {
  const kind = fc.constantFrom(...DATASTORE_KINDS);
  fc.assert(
    fc.property(kind, fc.string(), fc.oneof(fc.string(), fc.json()), (itemKind, tail, value) => {
      const range = rangeOf(itemKind);
      if (range !== undefined) readItem(itemKind, entry(range.key + tail, value));
    }),
  );
});
