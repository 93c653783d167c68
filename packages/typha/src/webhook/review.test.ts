import assert from "node:assert/strict";
import { test } from "node:test";
import { lint } from "@bulrush/analysis/lint";
import { convertResources, DEFAULT_BUDGET } from "@bulrush/convert";
import { applyDefaults, formatIssue, type Resource } from "@bulrush/model";
import { ManualClock } from "@bulrush/testkit";
import fc from "fast-check";
import * as v from "valibot";
import { testPipeline } from "../testing/pipeline.ts";
import { ReviewQueue } from "./review-queue.ts";
import { type AdmissionResponse, admissionReview, review, type ReviewContext } from "./review.ts";
import { StoredIndex } from "./stored-index.ts";

const NOW_MS = Date.parse("2030-01-01T00:00:00Z");
const BUDGET = { ...DEFAULT_BUDGET, rules: 10 };

function object(kind: string, id: string, spec: object, metadata: object = {}): Resource {
  const [name = "", namespace] = id.split("/").reverse();
  const apiVersion = ["Pod", "Namespace", "Service"].includes(kind) ? "v1" : "projectcalico.org/v3";
  return applyDefaults({ apiVersion, kind, metadata: { name, ...(namespace && { namespace }), ...metadata }, spec });
}

function pod(id: string, app: string, port = "http"): Resource {
  const spec = { nodeName: "n", containers: [{ name: "c", ports: [{ name: port, containerPort: 8080 }] }] };
  const labels = { app, pod: id.replace("/", "-") };
  return { ...object("Pod", id, spec, { labels }), status: { podIP: "10.0.0.1" } };
}

/** Returns the state of a Typha that has received the resources. */
function clusterOf(resources: readonly Resource[]): ReviewContext["cluster"] {
  const { cache } = testPipeline();
  const index = new StoredIndex(cache);
  const { updates, ledger } = convertResources(resources, { budget: BUDGET });
  cache.publish({ updates, nowMs: 0 });
  return { index, ledger };
}

function admit(
  written: Resource | null,
  oldObject: Resource | null = null,
  cluster?: ReviewContext["cluster"],
): AdmissionResponse {
  const { request } = v.parse(admissionReview, JSON.stringify({ request: { uid: "1", object: written, oldObject } }));
  return review(request, { nowMs: NOW_MS, budget: BUDGET, cluster });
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
  assert.match(admit(policy({ cidr: "172.20.3.9/24" })).warnings.join(), /is treated as 172.20.3.0\/24/);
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

test("warns from 80% of a namespace's budget, refuses a write beyond it, and lets a namespace shrink", () => {
  const policy = (id: string, rules: number): Resource =>
    object("NetworkPolicy", id, {
      ingress: Array.from({ length: rules }, () => ({ action: "Allow", protocol: "TCP" })),
    });
  const cluster = clusterOf([policy("a/p", 6), policy("b/p", 9), policy("b/q", 9)]);
  assert.deepEqual(admit(policy("a/new", 1), null, cluster).warnings, []);
  assert.deepEqual(admit(policy("a/new", 2), null, cluster).warnings, [
    "Namespace a uses 80% of its budget: 8 of 10 rules",
  ]);
  assert.match(admit(policy("a/new", 5), null, cluster).status?.message ?? "", /would exceed .* 11 of 10 rules/);
  assert.equal(admit(policy("a/p", 10), policy("a/p", 6), cluster).allowed, true);
  assert.equal(admit(policy("b/q", 8), policy("b/q", 9), cluster).allowed, true);
  assert.equal(admit(policy("a/new", 11)).allowed, false);
});

test("keeps warnings within the API server's limits", () => {
  const fields = Array.from({ length: 100 }, (_, i) => [`\n${i}${"x".repeat(300)}`, true] as const);
  const invalid = object("GlobalNetworkPolicy", "g", Object.fromEntries(fields));
  const { warnings } = admit(withMetadata(invalid, { labels: { a: "b" } }), invalid);
  assert.match(warnings.at(-1) ?? "", /^\d+ more/);
  assert.ok(warnings.join("").length <= 4096 && warnings.every((text) => /^.{1,256}$/.test(text)));
});

test("warns about what the stored objects show", () => {
  const rule = { action: "Allow", protocol: "TCP" };
  const stored = clusterOf([
    pod("a/web", "web"),
    object("Service", "a/web", { selector: { app: "web" }, ports: [{ port: 80, targetPort: 8080 }] }),
    object("NetworkPolicy", "a/first", { order: 1, types: ["Egress"], egress: [{ action: "Deny" }] }),
    object("IPPool", "pool", { cidr: "10.0.0.0/16" }),
    object("HostEndpoint", "h", { node: "n", interfaceName: "eth0" }),
  ]);
  const policy = (spec: object): Resource => object("NetworkPolicy", "a/new", spec);
  for (const [written, warning] of [
    [policy({ selector: "app == 'wbe'" }), /^spec.selector: The selector matches nothing in the namespace/],
    [policy({ tier: "missing" }), /^spec.tier: Tier "missing" does not exist/],
    [policy({ ingress: [{ ...rule, destination: { ports: [80] } }] }), /80 is a port of the Service a\/web/],
    [policy({ ingress: [{ ...rule, destination: { ports: ["htpp"] } }] }), /has a TCP port named "htpp"/],
    [policy({ types: ["Egress"], egress: [rule] }), /NetworkPolicy a\/first comes earlier/],
    [object("IPPool", "new", { cidr: "10.0.1.0/24" }), /overlaps the IPPool for 10.0.0.0\/16/],
    [object("FelixConfiguration", "default", { failsafeInboundHostPorts: [] }), /can block SSH/],
  ] as const) {
    assert.match(admit(written, null, stored).warnings.join("\n"), warning);
    assert.deepEqual(admit(written), { uid: "1", allowed: true, warnings: [] });
  }
  const pool = object("IPPool", "pool", { cidr: "10.0.0.0/16" });
  assert.deepEqual(admit(withMetadata(pool, { labels: { a: "b" } }), pool, stored).warnings, []);
});

test("does not lint a policy that is too large for the quadratic checks, but still validates it", () => {
  const cluster = clusterOf([pod("a/web", "web")]);
  const policy = (length: number, fields: object = {}): Resource => {
    const nets = Array.from({ length }, (_, i) => `10.0.${i >> 8}.${i & 255}/32`);
    const ingress = [{ action: "Allow", source: { nets } }];
    return object("NetworkPolicy", "a/p", { selector: "app == 'wbe'", ingress, ...fields });
  };
  assert.match([...(admit(policy(1), null, cluster).unmatched?.values() ?? [])].join(), /app == 'wbe'/);
  assert.deepEqual(admit(policy(2500), null, cluster), { uid: "1", allowed: true, warnings: [] });
  assert.equal(admit(policy(2500, { ordre: 1 }), null, cluster).allowed, false);
});

test("a warning alone does not make a stored object count as invalid", () => {
  const terminating = { deletionTimestamp: "2030-01-01T00:00:00Z" };
  const warned = object("FelixConfiguration", "default", { settingOfTheFuture: true }, terminating);
  assert.deepEqual([admit(warned).allowed, admit(warned).warnings.length > 0], [true, true]);
  const invalid = withMetadata(warned, { labels: { "not a key": "a" } });
  assert.equal(admit(invalid, warned).allowed, false);
  assert.equal(admit(withMetadata(invalid, { annotations: { a: "b" } }), invalid).allowed, true);
});

test("follows the changes of the stream", () => {
  const { cache } = testPipeline();
  const cluster = { index: new StoredIndex(cache), ledger: convertResources([]).ledger };
  const warnings = (): number =>
    admit(object("NetworkPolicy", "a/p", { selector: "app == 'db'" }), null, cluster).warnings.length;
  const counts = [pod("a/0", "web"), pod("a/1", "db"), pod("a/1", "web")].map((resource) => {
    cache.publish({ updates: convertResources([resource]).updates, nowMs: 0 });
    return warnings();
  });
  assert.deepEqual(counts, [1, 0, 1]);
});

const app = fc.constantFrom("web", "db", "cache");
const portName = fc.constantFrom("http", "sql");
const selector = fc.oneof(
  fc.constantFrom("all()", "has(pod)", "pod == 'a-0'"),
  app.map((name) => `app == '${name}'`),
);
const entity = fc.record(
  { selector, namespaceSelector: fc.constantFrom("all()", "team == 'db'"), ports: portName.map((name) => [name]) },
  { requiredKeys: [] },
);
const action = fc.constantFrom("Allow", "Deny");
const rules = fc.array(
  fc.oneof(
    fc.record({ action }),
    fc.record({ action, protocol: fc.constant("TCP"), source: entity, destination: entity }),
  ),
  { maxLength: 2 },
);
const policySpec = fc.record({ order: fc.nat(3), selector, ingress: rules, egress: rules });
const globalPolicies = fc
  .array(policySpec, { maxLength: 3 })
  .map((specs) => specs.map((spec, i) => object("GlobalNetworkPolicy", `g${i}`, spec)));

function namespaceOf(name: string, maxPolicies = 3): fc.Arbitrary<Resource[]> {
  const pods = fc.array(fc.tuple(app, portName), { maxLength: 4 });
  return fc
    .tuple(app, pods, fc.array(policySpec, { maxLength: maxPolicies }))
    .map(([team, members, specs]) => [
      object("Namespace", name, {}, { labels: { team } }),
      ...members.map((member, i) => pod(`${name}/${i}`, ...member)),
      ...specs.map((spec, i) => object("NetworkPolicy", `${name}/p${i}`, spec)),
    ]);
}

test("the answer for a namespaced policy does not depend on other namespaces or on global policies", () => {
  const world = fc
    .constantFrom("a", "default")
    .chain((own) => fc.tuple(fc.constant(own), namespaceOf(own), namespaceOf("b"), globalPolicies, policySpec));
  fc.assert(
    fc.property(world, ([name, own, other, globals, spec]) => {
      const written = object("NetworkPolicy", `${name}/new`, spec);
      const set = object("GlobalNetworkSet", "s", { nets: ["10.0.0.0/8"] }, { labels: { app: "web" } });
      assert.deepEqual(
        admit(written, null, clusterOf([...own, ...other, ...globals, set])),
        admit(written, null, clusterOf(own)),
      );
    }),
    { numRuns: 60 },
  );
});

test("a global policy gets the warnings that lint finds in the manifests of the whole cluster", () => {
  fc.assert(
    fc.property(namespaceOf("a", 0), namespaceOf("b", 0), globalPolicies, policySpec, (a, b, globals, spec) => {
      const written = object("GlobalNetworkPolicy", "new", spec);
      const all = [written, ...a, ...b, ...globals];
      const entries = all.map((resource) => ({ resource, source: { file: "", document: 0, line: 0 } }));
      const expected = lint(entries, convertResources(all).updates)
        .filter(({ entry }) => entry.resource === written)
        .map((warning) => formatIssue({ ...warning, severity: "warning" }).replace("the manifests", "the cluster"));
      assert.deepEqual(admit(written, null, clusterOf(all)).warnings.slice(0, 10), expected.slice(0, 10));
    }),
    { numRuns: 60 },
  );
});

test("a namespace's slow reviews delay another namespace by one review, and are followed by pauses", async () => {
  const clock = new ManualClock(0);
  let busyMs = 0;
  const queue = new ReviewQueue(
    { nowMs: () => 0, after: (ms, run) => clock.after(ms, run), monotonicMs: () => clock.monotonicMs() + busyMs },
    () => Promise.resolve(),
  );
  const started: string[] = [];
  const add = (namespace: string, ms: number): (() => boolean) =>
    queue.add(namespace, () => {
      started.push(`${namespace} ${clock.monotonicMs() + busyMs}`);
      busyMs += ms;
    });
  const cancels = [add("slow", 500), add("slow", 500), add("slow", 500), add("other", 0)];
  assert.deepEqual([cancels[0]?.(), cancels[1]?.()], [false, true]);
  for (let i = 0; i < 10; i++) {
    clock.advance(100);
    await new Promise(setImmediate);
  }
  assert.deepEqual(started, ["slow 0", "other 800", "slow 800"]);
});
