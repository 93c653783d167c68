/**
 * Tests that every value produced by resource conversion can be sent by Typha's cache, decoded by a sync client and
 * accepted by the agent's validator.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { convertResources, createWireValidator, formatProblem } from "@bulrush/convert";
import { applyDefaults, CALICO_V3, type Policy, type Resource, type Update, validateEnvelope } from "@bulrush/model";
import { decodeServerMessage, encodeMessage, type KV } from "@bulrush/proto";
import { IS_LONG } from "@bulrush/testkit";
import fc from "fast-check";
import { SnapshotCache } from "../cache/snapshot-cache.ts";

const PARAMETERS = { numRuns: IS_LONG ? 5000 : 200 };
const OBJECTS = JSON.parse(
  readFileSync(new URL("../../../datastore/testdata/every-field.json", import.meta.url), "utf8"),
) as readonly Resource[];

function kvsOf(frame: Buffer): readonly KV[] {
  const message = decodeServerMessage(frame);
  return "kvs" in message ? message.kvs : [];
}

/** Returns what an agent receives for a resource, and the problems that `bulrushctl validate` reports. */
function deliver(resource: object): { received: Update[]; problems: string[] } {
  const { updates, problems } = convertResources([applyDefaults(resource as Resource)]);
  const cache = new SnapshotCache({
    syncer: "felix",
    epoch: "e",
    nowMs: 0,
    encodeFrame: encodeMessage,
    yieldToEventLoop: async () => {},
    onUnsendable: (path, reason) => assert.fail(`${path}: ${reason}`),
  });
  const sent = cache.publish({ updates, nowMs: 0 }).crumbs.flatMap(({ frame }) => kvsOf(frame()));
  assert.equal(sent.length, updates.length);
  // Each KV must also be encodable in a message of its own, as can happen in a snapshot or the agent's saved state.
  const saved = sent.flatMap((kv) => kvsOf(encodeMessage({ type: "snapshot", kvs: [kv] })));
  assert.deepEqual(saved, sent);
  const validate = createWireValidator(({ path }, issues) => assert.fail(`${path}: ${JSON.stringify(issues)}`));
  const received = validate(updates.map((update, i) => ({ ...update, value: saved[i]?.value }) as Update));
  return { received, problems: problems.map(formatProblem) };
}

/** Grows the string, list or object at a path to `size`, or adds a field name of that size. */
function grow(value: unknown, [step, ...rest]: readonly number[], size: number, text: string): unknown {
  if (typeof value === "string") return value.padEnd(size, text);
  if (typeof value !== "object" || value === null) return size;
  const entries: [string, unknown][] = Object.entries(value);
  const child = entries[(step ?? Number.NaN) % entries.length];
  if (child) child[1] = grow(child[1], rest, size, text);
  else if (size > 300) entries.push([text, "v"], [text.padEnd(size, "k"), "v"]);
  else for (let i = 0; i < size; i++) entries.push([`k${i}`, entries[0]?.[1] ?? "v"]);
  return Array.isArray(value) ? entries.map(([, item]) => item) : Object.fromEntries(entries);
}

test("agents accept every resource whose strings, keys, lists or maps grow across an encoding boundary", () => {
  const sizes = fc.constantFrom(16, 32, 257, 2049, 65_535, 65_536);
  const texts = fc.constantFrom("a", "é", "😀", "\0", "__keys__", "__proto__", "toJSON");
  const paths = fc.array(fc.nat(1000), { maxLength: 6 });
  fc.assert(
    fc.property(fc.constantFrom(...OBJECTS), paths, sizes, texts, (original, path, size, text) => {
      const resource = grow(original, path, size, text) as object;
      fc.pre(validateEnvelope(resource).length === 0);
      deliver(resource);
    }),
    PARAMETERS,
  );
});

function deliverPolicy(annotations: object): { policy: Policy; problems: string[] } {
  const spec = { selector: "has(db)", ingress: [{ action: "Allow", metadata: { annotations } }] };
  const { received, problems } = deliver({
    apiVersion: CALICO_V3,
    kind: "GlobalNetworkPolicy",
    metadata: { name: "p" },
    spec,
  });
  return { policy: received.find(({ key }) => key.type === "Policy")?.value as Policy, problems };
}

test("delivers a policy with a rule annotation key of 65,536 bytes, and reports it briefly", () => {
  const { policy, problems } = deliverPolicy({ ["k".repeat(65_536)]: "v" });
  assert.equal(policy.inbound_rules[0]?.action, "allow");
  assert.ok(problems.join().length < 2000);
});

test("a policy that is too large for a frame is named, and isolates the endpoints it selects", () => {
  const { policy, problems } = deliverPolicy({ note: "v".repeat(16 * 1024 * 1024) });
  assert.deepEqual([policy.selector, policy.types, policy.inbound_rules], ["has(db)", ["ingress"], []]);
  assert.match(problems.join(), /GlobalNetworkPolicy p: Conversion failed: The value exceeds/);
});

test("delivers a policy that is just under the size limit", () => {
  assert.equal(deliverPolicy({ note: "€".repeat(5 * 1024 * 1023) }).policy.inbound_rules[0]?.action, "allow");
});

for (const type of [
  { apiVersion: "v1", kind: "Service" },
  { apiVersion: "discovery.k8s.io/v1", kind: "EndpointSlice", addressType: "IPv4" },
]) {
  test(`unused fields of ${type.kind}s do not reach agents`, () => {
    const metadata = { name: "s", namespace: "shop", labels: {} };
    const bulk = { labels: { a: "b" }, annotations: { a: "b" }, finalizers: ["a/b"], resourceVersion: "2" };
    assert.deepEqual(deliver({ ...type, metadata: { ...metadata, ...bulk } }), deliver({ ...type, metadata }));
  });
}
