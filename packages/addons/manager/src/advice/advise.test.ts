import assert from "node:assert/strict";
import { test } from "node:test";
import { lint } from "@bulrush/analysis/lint";
import { convertResources, LAST_APPLIED } from "@bulrush/convert";
import { applyDefaults, formatIssue, type Resource } from "@bulrush/model";
import { formatFindings, isError, validateSubmitted } from "@bulrush/server-runtime/admission";
import fc from "fast-check";
import { ClusterStore } from "../cluster-state.ts";
import { StoredIndex } from "./stored-index.ts";
import { warn } from "./testing/warn.ts";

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

test("gives the lint warnings, and repeats none of Typha's findings", async () => {
  const native = (ipBlock: object): Resource => ({
    ...object("NetworkPolicy", "a/p", {}),
    apiVersion: "networking.k8s.io/v1",
    spec: { podSelector: {}, ingress: [{ from: [{ ipBlock }] }] },
  });
  assert.match((await warn(null, native({ cidr: "172.20.3.9/24" }))).join(), /is treated as 172.20.3.0\/24/);
  assert.match((await warn(null, object("FelixConfiguration", "default", { ipipEnabld: true }))).join(), /ipipEnabld/);
  assert.deepEqual(
    await warn(null, object("NetworkPolicy", "a/p", { ingress: [{ action: "Log" }], selecter: "" })),
    [],
  );
  const leftToServer = native({ cidr: "172.20.3.0/24", except: ["::ffff:172.20.3.0/120"] });
  const ofTypha = formatFindings(validateSubmitted({ ...leftToServer }).problems.filter((each) => !isError(each)));
  assert.notDeepEqual(ofTypha, []);
  assert.ok(new Set(await warn(null, leftToServer)).isDisjointFrom(new Set(ofTypha)));
});

test("warns if kubectl keeps rules that its manifest omits", async () => {
  const open = { podSelector: {}, ingress: [{ ports: [{ port: 80 }] }] };
  const closed = { podSelector: {} };
  const policy = (spec: object, applied?: object): Resource => {
    const annotations = applied && { [LAST_APPLIED]: JSON.stringify({ spec: applied }) };
    const metadata = { name: "p", namespace: "a", ...(annotations && { annotations }) };
    return applyDefaults({ apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec });
  };
  for (const [title, old, written, isWarned] of [
    ["the first apply omits the rules", policy(open), policy(open, closed), true],
    ["the first apply has them", policy(open), policy(open, open), false],
    ["a later apply removes them", policy(open, open), policy(closed, closed), false],
    ["another tool adds them", policy(closed, closed), policy(open, closed), false],
    ["a backup is restored", null, policy(open, closed), false],
  ] as const)
    assert.equal((await warn(old, written)).join().includes("spec.ingress: kubectl kept"), isWarned, title);
});

test("the index has one member for the replicas of a pod, and follows their changes", () => {
  const state = new ClusterStore();
  const index = new StoredIndex(state);
  const counts = ["0 web", "1 web", "1 db", "0 db"].map((text) => {
    const [name, app = ""] = text.split(" ");
    const { metadata, ...rest } = pod(`a/${name}`, app);
    state.onUpdates(convertResources([{ ...rest, metadata: { ...metadata, labels: { app } } }]).updates);
    return [...index.read([["member", "a"]])].filter(Boolean).length;
  });
  assert.deepEqual(counts, [1, 1, 2, 1]);
});

test("warns about what the stored objects show", async () => {
  const rule = { action: "Allow", protocol: "TCP" };
  const stored = [
    pod("a/web", "web"),
    object("Service", "a/web", { selector: { app: "web" }, ports: [{ port: 80, targetPort: 8080 }] }),
    object("NetworkPolicy", "a/first", { order: 1, types: ["Egress"], egress: [{ action: "Deny" }] }),
    object("IPPool", "pool", { cidr: "10.0.0.0/16" }),
    object("HostEndpoint", "h", { node: "n", interfaceName: "eth0" }),
  ];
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
    assert.match((await warn(null, written, { stored })).join("\n"), warning);
    assert.deepEqual(await warn(null, written, { isAnonymous: true }), []);
  }
  const pool = object("IPPool", "pool", { cidr: "10.0.0.0/16" });
  assert.deepEqual(
    await warn(pool, { ...pool, metadata: { name: "pool", labels: { a: "b" } } }, { stored: stored.slice(0, 3) }),
    [],
  );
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

test("the answer for a namespaced policy does not depend on other namespaces or on global policies", async () => {
  const world = fc
    .constantFrom("a", "default")
    .chain((own) => fc.tuple(fc.constant(own), namespaceOf(own), namespaceOf("b"), globalPolicies, policySpec));
  await fc.assert(
    fc.asyncProperty(world, async ([name, own, other, globals, spec]) => {
      const written = object("NetworkPolicy", `${name}/new`, spec);
      const set = object("GlobalNetworkSet", "s", { nets: ["10.0.0.0/8"] }, { labels: { app: "web" } });
      assert.deepEqual(
        await warn(null, written, { stored: [...own, ...other, ...globals, set] }),
        await warn(null, written, { stored: own }),
      );
    }),
    { numRuns: 60 },
  );
});

test("a global policy gets the warnings that lint finds in the manifests of the whole cluster", async () => {
  await fc.assert(
    fc.asyncProperty(
      namespaceOf("a", 0),
      namespaceOf("b", 0),
      globalPolicies,
      policySpec,
      async (a, b, globals, spec) => {
        const written = object("GlobalNetworkPolicy", "new", spec);
        const all = [written, ...a, ...b, ...globals];
        const entries = all.map((resource) => ({ resource, source: { file: "", document: 0, line: 0 } }));
        const expected = lint(entries, convertResources(all).updates)
          .filter(({ entry }) => entry.resource === written)
          .map((warning) => formatIssue({ ...warning, severity: "warning" }).replace("the manifests", "the cluster"));
        assert.deepEqual((await warn(null, written, { stored: all })).slice(0, 10), expected.slice(0, 10));
      },
    ),
    { numRuns: 60 },
  );
});
