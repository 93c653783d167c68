import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CALICO_V3,
  OVER_BUDGET_LABEL,
  plainValue,
  type Policy,
  type Resource,
  UNCONFIRMED_ADDRESSES_ANNOTATION,
  UNKNOWN_TIER,
  type Update,
  validateV1,
} from "@bulrush/model";
import { IS_LONG } from "@bulrush/testkit";
import fc from "fast-check";
import { toItem } from "../boundary/datastore.ts";
import type { ConvertedItem } from "../item/item.ts";
import { withRollback } from "../rollback/annotations.ts";
import { convertResources } from "../store/convert-resources.ts";
import { KeyTracker, type TrackedChange } from "../store/key-tracker.ts";
import { converterOf } from "../v1/converters.ts";
import { type Budget, COUNTS, DEFAULT_BUDGET } from "./budget.ts";
import { BudgetLedger, demandOf } from "./ledger.ts";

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
const account = (count: number): Resource => ({
  apiVersion: "v1",
  kind: "ServiceAccount",
  metadata: { ...metadata, labels: labels(count) },
});
const service = (count: number): Resource => ({ ...calico("Service", { ports: ports(count) }), apiVersion: "v1" });
const slice = (count: number) => ({
  apiVersion: "discovery.k8s.io/v1",
  kind: "EndpointSlice",
  metadata,
  addressType: "IPv4",
  endpoints: times(count, (i) => ({ addresses: [address(i)], nodeName: `node-${i}` })),
});
const named = (name: string, resource: Resource, namespace = "guest"): Resource => ({
  ...resource,
  metadata: { ...resource.metadata, name, namespace },
});
const allows = (count: number) => calico("NetworkPolicy", { ingress: times(count, () => ({ action: "Allow" })) });
const netSet = (count: number) => calico("NetworkSet", { nets: times(count, address) });
const itemOf = (resource: Resource) => toItem(resource) ?? assert.fail();
const BUILT_IN = new Set(convertResources([]).updates.map(({ path }) => path));

function convert(resources: Resource[], limits: Partial<Budget> = {}) {
  const { updates: all, problems, ledger } = convertResources(resources, { budget: { ...DEFAULT_BUDGET, ...limits } });
  const updates = all.filter(({ path }) => !BUILT_IN.has(path));
  for (const { key, value } of updates) assert.deepEqual(validateV1(key, value), []);
  const policy = updates.find(({ key }) => key.type === "Policy")?.value as Policy | undefined;
  const text = JSON.stringify(updates.map(({ value }) => value && plainValue(value)));
  const names = problems.map(({ name }) => name);
  return { updates, problems, policy, text, ledger, names, codes: problems.map(({ code }) => code) };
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
  const huge = native({ from: times(200, PEERS["IP blocks"]), ports: ports(300) });
  for (const resource of [huge, calico("StagedKubernetesNetworkPolicy", huge.spec as object)]) {
    const { policy, codes } = convert([resource], { addresses: 499 });
    assert.deepEqual([codes, policy?.types, policy?.inbound_rules], [["over-budget"], ["ingress"], []]);
    assert.match(policy?.selector ?? "", /app == 'db'.*guest/);
  }
});

void test("an over-budget Calico policy keeps its position, and denies only if it had a deny rule", () => {
  const names = (count: number) => ({ ports: times(count, (i) => `p${i}`) });
  for (const rule of [
    { destination: names(200_000) },
    { destination: names(1001) },
    { source: names(241), destination: names(100) },
  ])
    for (const [action, closed] of [
      ["Allow", []],
      ["Deny", [{ action: "Deny" }]],
    ] as const) {
      const spec = { tier: "apps", order: 7, selector: "has(db)", types: ["Egress"], egress: [{ action, ...rule }] };
      const { policy, codes } = convert([calico("NetworkPolicy", spec)]);
      assert.deepEqual(codes, ["over-budget"]);
      assert.deepEqual(policy, convert([calico("NetworkPolicy", { ...spec, egress: closed })]).policy);
    }
});

void test("rejects service account names that would make the joined selector too long", () => {
  const source = { serviceAccounts: { names: times(4100, (i) => `s${i}`.padEnd(250, "a")) } };
  const { policy, problems } = convert([calico("NetworkPolicy", { ingress: [{ action: "Deny", source }] })]);
  assert.equal(problems[0]?.path?.at(-1), "names");
  assert.deepEqual(policy?.inbound_rules, [{ action: "deny" }]);
});

void test("counts only a pod's named ports toward their limit", () => {
  const codesOf = (port: (i: number) => object) => convert([pod({}, {}, [{ ports: times(1025, port) }])]).codes;
  assert.deepEqual(
    codesOf((i) => ({ containerPort: 20_000 + i, hostPort: 20_000 + i, protocol: "UDP" })),
    [],
  );
  assert.deepEqual(
    codesOf((i) => ({ containerPort: 20_000 + i, name: `p${i}` })),
    ["over-budget"],
  );
});

void test("denies the traffic of oversized pods and service accounts", () => {
  const annotations = { "cni.projectcalico.org/podIPs": times(200, address).join() };
  const containers = times(2000, (i) => ({ ports: [{ name: "dns", containerPort: i + 1 }] }));
  for (const resource of [
    pod({ annotations }, {}, containers),
    pod({ labels: labels(30_000) }),
    account(30_000),
    pod({ labels: labels(500) }),
    account(500),
  ]) {
    const { policy, codes, text } = convert([resource], { memory: 1000 });
    const [, label] = /^has\((.+)\) && projectcalico.org\/namespace == 'guest'$/.exec(policy?.selector ?? "") ?? [];
    assert.deepEqual(
      [codes, policy?.tier, policy?.outbound_rules],
      [["over-budget"], UNKNOWN_TIER, [{ action: "deny" }]],
    );
    // Another object's policy does not select this one's pods, even if it copies the label.
    const copied = { ...resource.metadata.labels, [label?.replace("pcsa.", "") ?? ""]: "" };
    const other = convert([{ ...resource, metadata: { ...resource.metadata, name: "other", labels: copied } }], {
      memory: 1000,
    });
    assert.ok(other.policy !== undefined && !other.text.includes(`${label}`), other.text);
    assert.ok(text.includes(`"${label}":`) && text.length < 4000, text);
    assert.equal(text.includes(UNCONFIRMED_ADDRESSES_ANNOTATION), "annotations" in resource.metadata);
  }
});

void test("limits the labels of one pod or service account, and the selector of one Service", () => {
  const selecting = (count: number) => ({ ...service(1), spec: { selector: labels(count) } });
  for (const make of [(count: number) => pod({ labels: labels(count) }), account, selecting]) {
    assert.deepEqual(convert([make(1000)]).problems, []);
    assert.match(convert([make(1025)]).problems[0]?.message ?? "", /more than 1,024 labels/);
  }
});

void test("a pod with very many annotated addresses is over budget", () => {
  const annotations = { "cni.projectcalico.org/podIPs": times(200_000, () => "10.0.0.1").join() };
  assert.equal(convert([pod({ annotations }, {})]).codes[0], "over-budget");
});

void test("rejects a long invalid quantity without quadratic backtracking", () => {
  const annotations = { "kubernetes.io/ingress-bandwidth": `${"1".repeat(1_000_000)}x` };
  assert.ok(convert([pod({ annotations })]).problems.some(({ message }) => message.includes("invalid quantity")));
});

void test("empties and marks over-budget network sets and EndpointSlices", () => {
  for (const resource of [slice(10_000), slice(1000), netSet(5000)]) {
    const { codes, text, updates } = convert([resource], { addresses: 4999, memory: 1000 });
    assert.deepEqual([codes, updates[0]?.readyNodes], [["over-budget"], undefined]);
    assert.ok(text.includes(OVER_BUDGET_LABEL) && !text.includes(address(0)), text);
  }
});

void test("does not charge cluster-scoped objects or ordinary pods", () => {
  const set = { ...calico("GlobalNetworkSet", { nets: times(5000, address) }), metadata: { name: "big" } };
  const global = { ...allows(5), kind: "GlobalNetworkPolicy", metadata: { name: "big" } };
  assert.deepEqual(
    convert([set, global, pod({ labels: labels(40) })], { rules: 1, addresses: 1, bytes: 1, memory: 1 }).problems,
    [],
  );
});

void test("keeps blocking issues when it truncates the issues of an object", () => {
  const source = { nets: [...times(500, () => "10.0.0.1/8"), "bad"] };
  const issues = toItem(calico("NetworkPolicy", { ingress: [{ action: "Deny", source }] }))?.issues;
  assert.deepEqual([issues?.length, issues?.[0]?.path.at(-1)], [101, 500]);
});

void test("stops validating an object whose issues exceed the limit", () => {
  const ingress = [{ action: "Deny", source: { nets: times(3000, () => "bad") } }];
  const { policy, codes } = convert([calico("NetworkPolicy", { selector: "has(db)", ingress })]);
  assert.deepEqual(codes, ["over-budget", "too-many-issues"]);
  assert.deepEqual(
    policy,
    convert([calico("NetworkPolicy", { selector: "has(db)", ingress: [{ action: "Deny" }] })]).policy,
  );
});

const source = (fields: object) =>
  calico("NetworkPolicy", { ingress: [{ action: "Allow", protocol: "TCP", source: fields }] });
const twoProtocols = [{ port: 53 }, { port: 53, protocol: "UDP" }];
/** The expectations follow docs/reference/budgets.md. */
const USAGE: Record<string, [objects: Resource[], rules: number, sets: number, addresses: number]> = {
  "a policy without rules": [[allows(0)], 1, 0, 0],
  "a NetworkSet": [[netSet(7)], 1, 0, 7],
  "3 peers with 2 protocols": [[native({ from: times(3, PEERS["pod selectors"]), ports: twoProtocols })], 6, 3, 6],
  "9 IP blocks with exceptions": [[native({ from: times(9, PEERS["IP blocks with exceptions"]) })], 1, 2, 18],
  "4 CIDRs and one port": [[source({ nets: times(4, address), ports: [80] })], 1, 0, 5],
  "5 CIDRs and two ports": [[source({ nets: times(5, address), ports: [80, 443] })], 1, 2, 7],
  "two named ports": [[source({ ports: ["a", "b"] })], 2, 2, 2],
  "a selector with 17 conditions": [[source({ selector: times(17, (i) => `has(k${i})`).join(" || ") })], 1, 3, 0],
  "a selector that two policies use": [["a", "b"].map((name) => named(name, source({ selector: "has(a)" }))), 2, 1, 0],
};
for (const [title, [objects, ...expected]] of Object.entries(USAGE))
  void test(`counts ${title}`, () => {
    const { rules, sets, addresses } = convert(objects).ledger.usageOf("guest");
    assert.deepEqual([rules, sets, addresses], expected);
  });

void test("admits the smallest objects of each namespace, across kinds, and staged policies last", () => {
  const list = source({ nets: times(4, address) });
  const objects = [named("a", netSet(7)), named("b", list), named("c", netSet(9), "shop"), named("d", allows(1))];
  const { problems } = convert(objects, { addresses: 10 });
  assert.deepEqual(
    problems.map(({ name }) => name),
    ["a"],
  );
  assert.match(problems[0]?.message ?? "", /7 addresses and ports do not fit .* guest, which is 10 .*BULRUSH_BUDGET/);
  const staged = named("a", { ...allows(1), kind: "StagedNetworkPolicy" });
  assert.deepEqual(convert([staged, named("b", allows(3))], { rules: 3 }).names, ["a"]);
});

void test("keeps the previous version of a policy when only one of the two fits", () => {
  for (const written of [2, 4, 9]) {
    const previous = allows(3).spec as Record<string, unknown>;
    const { policy, codes } = convert([withRollback(allows(written), { deadlineMs: 5000, previous })], { rules: 4 });
    const { inbound_rules: current, rollback } = policy ?? assert.fail();
    assert.deepEqual([codes, current, rollback?.deadlineMs], [["over-budget"], [], 5000]);
    assert.equal(rollback?.previous?.inbound_rules.length, 3);
  }
});

void test("reviews a write against the stored objects, and accepts one that adds nothing", () => {
  const review = (stored: number[], written: number) =>
    convert(
      stored.map((count, i) => named(`p${i}`, allows(count))),
      { rules: 10 },
    )
      .ledger.review(demandOf(itemOf(named("p0", allows(written)))) ?? assert.fail())
      .map(({ severity, message }) => `${severity} ${/\d+ of 10 rules/.exec(message)?.[0]}`);
  assert.deepEqual(review([6, 2], 5), []);
  assert.deepEqual(review([6, 2], 6), ["warning 8 of 10 rules"]);
  assert.deepEqual(review([6, 2], 9), ["error 11 of 10 rules"]);
  assert.deepEqual(review([6, 6], 5), []);
  assert.deepEqual(review([12], 11), ["error 11 of 10 rules"]);
});

void test("the outcome depends only on the current objects, which are all admitted exactly if their total fits", () => {
  const budget = { rules: 12, sets: 6, addresses: 12, bytes: 4000, memory: 60_000 };
  const selectors = (size: number) =>
    times(size, (i) => ({ action: "Deny", source: { selector: `has(k${size + i})` } }));
  const forms = [
    netSet,
    (size: number) => native({ from: times(size, PEERS["pod selectors"]), ports: twoProtocols }),
    (size: number) => calico("NetworkPolicy", { ingress: selectors(size) }),
    (size: number) =>
      calico("NetworkPolicy", { ingress: [{ action: "Allow", source: { nets: [...times(size, address), "bad"] } }] }),
    (size: number) =>
      calico("StagedNetworkPolicy", {
        ingress: [{ action: "Allow", metadata: { annotations: { a: "x".repeat(600 * size) } } }],
      }),
    (size: number) =>
      pod({ name: "a", annotations: { "cni.projectcalico.org/podIPs": times(size * 20, address).join() } }, {}),
    (size: number) => pod({ name: "b", labels: labels(400 + 40 * size) }),
    (size: number) => account(70 * size),
    (size: number) => service(20 * size),
    (size: number) => slice(100 + 20 * size),
  ];
  const step = fc.tuple(fc.constantFrom(...forms), fc.constantFrom("a", "b"), fc.constantFrom(0, 1, 2, 3, 5, 8, 13));
  const property = fc.property(fc.array(step, { minLength: 15 }), (steps) => {
    const stored = new Map<string, Resource>();
    const sent = new Map<string, Update["value"]>();
    const errors = new Map<string, number>();
    const ledger = new BudgetLedger(budget);
    const trackers = new Map<string, KeyTracker>();
    const onChange = ({ kind, name }: ConvertedItem, { updates, issues }: Omit<TrackedChange, "sent">) => {
      errors.set(kind + name, issues.length);
      for (const { path, value } of updates)
        if (value) sent.set(path, value);
        else sent.delete(path);
    };
    for (const [revision, [form, name, size]] of steps.entries()) {
      const resource = form(size).kind === "Pod" ? form(size) : named(name, form(size));
      const item = itemOf(resource);
      const tracker = trackers.get(item.kind) ?? new KeyTracker(converterOf(item.kind, {}), { ledger, onChange });
      trackers.set(item.kind, tracker);
      if (size === 0) stored.delete(item.kind + item.name);
      else stored.set(item.kind + item.name, resource);
      onChange(item, size === 0 ? { updates: tracker.delete(item, ""), issues: [] } : tracker.set(item, `${revision}`));
    }
    const fresh = convert([...stored.values()].reverse(), budget);
    assert.deepEqual(sent, new Map(fresh.updates.map(({ path, value }) => [path, value])));
    assert.equal(
      errors.values().reduce((sum, count) => sum + count),
      fresh.problems.length,
    );
    const usage = ledger.usageOf("guest");
    assert.deepEqual(usage, fresh.ledger.usageOf("guest"));
    assert.equal(
      fresh.problems.some(({ code, kind, name }) => code === "over-budget" && !(kind === "Pod" && name === "a")),
      COUNTS.some((count) => usage[count] > budget[count]),
    );
  });
  fc.assert(property, { numRuns: IS_LONG ? 1000 : 25 });
});

void test("retains few rejected accounts, and ends a quarantine only after restoring the labels", () => {
  const events: string[] = [];
  const tracker = new KeyTracker(converterOf("Profile", {}), {
    ledger: new BudgetLedger({ ...DEFAULT_BUDGET, memory: 70_000 }),
    onChange: ({ name }, { updates }) => events.push(`${name}: ${updates.map(({ type }) => type).join()}`),
    onMissing: () => events.push("missing"),
  });
  // One account fits, and four are retained.
  const items = times(5, (i) => itemOf(named(`a${i}`, account(1000))));
  for (const item of items) tracker.set(item, "1");
  for (const item of items.slice(0, 4)) tracker.delete(item, "2");
  assert.deepEqual(events, [...[1, 2, 3].map((i) => `ksa.guest.a${i}: updated,updated,updated,deleted`), "missing"]);
});

void test("the metadata that a datastore adds does not push a policy over the limit on its fields", () => {
  const destination = { ports: times(79_985, () => 80) };
  const policy = calico("NetworkPolicy", { ingress: [{ action: "Allow", protocol: "TCP", destination }] });
  const stored = { ...policy, metadata: { ...metadata, annotations: labels(30) } };
  assert.deepEqual([itemOf(policy).issues, itemOf(stored).issues], [[], []]);
});

void test("reviews a ServiceAccount against the use of its own namespace", () => {
  const demand = (count: number) => demandOf(itemOf(account(count))) ?? assert.fail();
  const { memory } = convert([account(500)]).ledger.usageOf("guest");
  const { ledger } = convert([account(500), named("other", account(500))], { memory: Math.ceil(1.5 * memory) });
  assert.deepEqual(ledger.review(demand(499)), []);
  assert.match(ledger.review(demand(501))[0]?.message ?? "", /amespace guest /);
});
