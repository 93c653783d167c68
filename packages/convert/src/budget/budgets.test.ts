import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CALICO_V3,
  OVER_BUDGET_LABEL,
  plainValue,
  type Policy,
  type Resource,
  UNCONFIRMED_ADDRESSES_ANNOTATION,
  type Update,
  validateV1,
} from "@bulrush/model";
import fc from "fast-check";
import { toItem } from "../boundary/datastore.ts";
import { convertResources } from "../store/convert-resources.ts";
import { KeyTracker } from "../store/key-tracker.ts";
import { converterOf } from "../v1/converters.ts";
import { type Budgets, DEFAULT_BUDGETS } from "./budgets.ts";

const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const address = (i: number) => `10.${i >> 8}.${i & 255}.0`;
const labels = (count: number) => Object.fromEntries(times(count, (i) => [`k${i}`, "v"]));
const metadata = { name: "big", namespace: "guest" };
const calico = (kind: string, spec: object): Resource => ({ apiVersion: CALICO_V3, kind, metadata, spec });
const native = (rule: object): Resource => ({
  ...calico("NetworkPolicy", { podSelector: { matchLabels: { app: "db" } }, ingress: [rule] }),
  apiVersion: "networking.k8s.io/v1",
});
const pod = (meta: object, status: object = { podIP: "10.0.0.1" }, containers: object[] = []): Resource => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { ...metadata, ...meta },
  spec: { nodeName: "oak", containers },
  status,
});
const ports = (count: number) => times(count, (i) => ({ port: 1 + 2 * i }));
const BUILT_IN = new Set(convertResources([]).updates.map(({ path }) => path));

function convert(resources: Resource[], budgets: Budgets = DEFAULT_BUDGETS) {
  const { updates: all, problems } = convertResources(resources, { budgets });
  const updates = all.filter(({ path }) => !BUILT_IN.has(path));
  for (const { key, value } of updates) assert.deepEqual(validateV1(key, value), []);
  const policy = updates.find(({ key }) => key.type === "Policy")?.value as Policy | undefined;
  const text = JSON.stringify(updates.map(({ value }) => value && plainValue(value)));
  return { updates, problems, policy, text, codes: problems.map(({ code }) => code) };
}

const PEERS = {
  "IP blocks": (i: number) => ({ ipBlock: { cidr: `${address(i)}/24` } }),
  "IP blocks with exceptions": (i: number) => ({ ipBlock: { cidr: `${address(i)}/24`, except: [`${address(i)}/32`] } }),
  "pod selectors": (i: number) => ({ podSelector: { matchLabels: { app: `a${i}` } } }),
  "namespace selectors": (i: number) => ({
    podSelector: { matchLabels: { "app.kubernetes.io/name": `application-${i}` } },
    namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": `team-${i}` } },
  }),
};

for (const [title, peer] of Object.entries(PEERS))
  void test(`converts 500 ${title} with 500 numeric or named ports to one rule`, () => {
    for (const list of [ports(500), times(500, (i) => ({ port: `p${i}` }))]) {
      const { policy, problems } = convert([native({ from: times<object>(500, peer), ports: list })]);
      assert.deepEqual(problems, []);
      assert.deepEqual(
        policy?.inbound_rules.map((rule) => rule.dst_ports),
        [list.map(({ port }) => port)],
      );
    }
  });

void test("converts 2,600 peers with 2,600 ports to less than 100 KB", () => {
  const { text, problems } = convert([native({ from: times(2600, PEERS["IP blocks"]), ports: ports(2600) })]);
  assert.deepEqual(problems, []);
  assert.ok(text.length < 100_000);
});

void test("an over-budget Kubernetes policy isolates only the pods that it selects", () => {
  const huge = native({ from: times(20_000, PEERS["IP blocks"]), ports: ports(30_000) });
  for (const resource of [huge, calico("StagedKubernetesNetworkPolicy", huge.spec as object)]) {
    const { policy, codes } = convert([resource]);
    assert.deepEqual([codes, policy?.types, policy?.inbound_rules], [["over-budget"], ["ingress"], []]);
    assert.match(policy?.selector ?? "", /app == 'db'.*guest/);
  }
});

void test("an over-budget Calico policy denies in its own position", () => {
  const names = (count: number) => ({ ports: times(count, (i) => `p${i}`) });
  for (const rule of [{ destination: names(130_000) }, { source: names(100), destination: names(100) }]) {
    const spec = { tier: "apps", order: 7, selector: "has(db)", egress: [{ action: "Allow", ...rule }] };
    const { policy, codes } = convert([calico("NetworkPolicy", spec)]);
    assert.deepEqual(codes, ["over-budget"]);
    assert.deepEqual(policy, convert([calico("NetworkPolicy", { ...spec, egress: [{ action: "Deny" }] })]).policy);
  }
});

void test("rejects service account names that would make the joined selector too long", () => {
  const source = { serviceAccounts: { names: times(4100, (i) => `s${i}`.padEnd(250, "a")) } };
  const { policy, problems } = convert([calico("NetworkPolicy", { ingress: [{ action: "Deny", source }] })]);
  assert.equal(problems[0]?.path?.at(-1), "names");
  assert.deepEqual(policy?.inbound_rules, [{ action: "deny" }]);
});

void test("denies the traffic of over-budget pods and service accounts", () => {
  const annotations = { "cni.projectcalico.org/podIPs": times(200, address).join() };
  const containers = times(2000, (i) => ({ ports: [{ name: "dns", containerPort: i + 1 }] }));
  const account = (count: number) => ({
    apiVersion: "v1",
    kind: "ServiceAccount",
    metadata: { ...metadata, labels: labels(count) },
  });
  for (const resource of [
    pod({ annotations }, {}, containers),
    pod({ labels: labels(30_000) }),
    account(30_000),
    account(1000),
  ]) {
    const { policy, codes, text } = convert([resource], { ...DEFAULT_BUDGETS, namespace: 1000 });
    const label = (resource.kind === "Pod" ? "" : "pcsa.") + OVER_BUDGET_LABEL;
    assert.deepEqual(
      [codes, policy?.selector, policy?.outbound_rules],
      [["over-budget"], `has(${label})`, [{ action: "deny" }]],
    );
    assert.ok(text.includes(`"${label}":`) && text.length < 4000, text);
    assert.equal(text.includes(UNCONFIRMED_ADDRESSES_ANNOTATION), "annotations" in resource.metadata);
  }
});

void test("converts a pod's addresses and floating IPs without comparing every pair", () => {
  const annotations = {
    "cni.projectcalico.org/podIPs": times(200_000, () => "10.0.0.1").join(),
    "cni.projectcalico.org/floatingIPs": JSON.stringify(times(200_000, () => "::1")),
  };
  assert.equal(convert([pod({ annotations }, {})]).codes[0], "over-budget");
});

void test("rejects a long invalid quantity without quadratic backtracking", () => {
  const annotations = { "kubernetes.io/ingress-bandwidth": `${"1".repeat(1_000_000)}x` };
  assert.ok(convert([pod({ annotations })]).problems.some(({ message }) => message.includes("invalid quantity")));
});

void test("empties and marks over-budget network sets and EndpointSlices", () => {
  const slice = {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata,
    addressType: "IPv4",
    endpoints: [{ addresses: times(5000, address) }],
    ports: ports(100),
  };
  for (const resource of [slice, calico("NetworkSet", { nets: times(5000, address) })]) {
    const { codes, text } = convert([resource], { ...DEFAULT_BUDGETS, object: 5000 });
    assert.deepEqual(codes, ["over-budget"]);
    assert.ok(text.includes(OVER_BUDGET_LABEL) && !text.includes(address(0)), text);
  }
});

void test("does not charge cluster-scoped objects or objects of ordinary size", () => {
  const set = { ...calico("GlobalNetworkSet", { nets: times(5000, address) }), metadata: { name: "big" } };
  const policy = native({ from: times(3, PEERS["namespace selectors"]), ports: ports(3) });
  assert.deepEqual(convert([set, policy, pod({ labels: labels(40) })], { object: 1000, namespace: 0 }).problems, []);
});

void test("keeps blocking issues when it truncates the issues of an object", () => {
  const source = { nets: [...times(500, () => "10.0.0.1/8"), "bad"] };
  const issues = toItem(calico("NetworkPolicy", { ingress: [{ action: "Deny", source }] }))?.issues;
  assert.deepEqual([issues?.length, issues?.[0]?.path.at(-1)], [101, 500]);
});

void test("stops validating an object whose issues exceed the budget", () => {
  const ingress = [{ action: "Deny", source: { nets: times(3000, () => "bad") } }];
  const { policy, codes } = convert([calico("NetworkPolicy", { selector: "has(db)", ingress })]);
  assert.deepEqual(codes, ["over-budget", "too-many-issues"]);
  assert.deepEqual(
    policy,
    convert([calico("NetworkPolicy", { selector: "has(db)", ingress: [{ action: "Deny" }] })]).policy,
  );
});

void test("admits the cheapest objects of each namespace", () => {
  const pods = [
    pod({ name: "a", labels: labels(300) }),
    pod({ name: "b", labels: labels(200) }),
    pod({ name: "c", namespace: "shop", labels: labels(300) }),
  ];
  assert.deepEqual(
    convert(pods, { object: 5000, namespace: 3000 }).problems.map(({ name }) => name),
    ["a"],
  );
});

for (const kind of ["WorkloadEndpoint", "KubernetesNetworkPolicy"] as const)
  void test(`budget decisions for ${kind} depend only on the current objects`, () => {
    const budgets = { object: 4500, namespace: 3000 };
    const step = fc.tuple(fc.constantFrom("a", "b", "c", "d"), fc.constantFrom(0, 1, 200, 250, 300, 500));
    const property = fc.property(fc.array(step, { minLength: 6 }), (steps) => {
      const stored = new Map<string, Resource>();
      const sent = new Map<string, Update["value"]>();
      const rejected = new Set<string | undefined>();
      const report = (name: string | undefined, count: number) =>
        count > 0 ? rejected.add(name) : rejected.delete(name);
      const tracker = new KeyTracker(converterOf(kind, {}), (item, { issues }) =>
        report(item.subject?.name, issues.length),
      );
      for (const [revision, [name, size]] of steps.entries()) {
        const resource =
          kind === "WorkloadEndpoint"
            ? pod({ name, labels: labels(size) })
            : { ...native({ ports: ports(size * 1.5) }), metadata: { ...metadata, name } };
        const item = toItem(resource, { budgets }) ?? assert.fail();
        if (size === 0) stored.delete(name);
        else stored.set(name, resource);
        const change =
          size === 0 ? { updates: tracker.delete(item, ""), issues: [] } : tracker.set(item, `${revision}`);
        report(name, change.issues.length);
        for (const { path, value } of change.updates)
          if (value) sent.set(path, value);
          else sent.delete(path);
      }
      const fresh = convert([...stored.values()], budgets);
      assert.deepEqual(sent, new Map(fresh.updates.map(({ path, value }) => [path, value])));
      assert.deepEqual(rejected, new Set(fresh.problems.map(({ name }) => name)));
      assert.equal(tracker.size, sent.size);
    });
    fc.assert(property, { numRuns: 40 });
  });
