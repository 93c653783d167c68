import assert from "node:assert/strict";
import { test } from "node:test";
import type { Policy, Rule } from "@bulrush/model";
import {
  labelMap,
  networkSet,
  peerGroup,
  policy,
  profileLabels,
  profileRules,
  setId,
  slice,
  workload,
} from "../testing/fixtures.ts";
import { freshState, GraphHarness, HOST, type KV, runSequence, type State } from "../testing/harness.ts";
import { type CalcGraphConfig, DEFAULT_CALC_CONFIG, guardLimits, type GuardLimits } from "./config.ts";

const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i));
const address = (i: number): string => `10.${i >> 16}.${(i >> 8) & 255}.${i & 255}`;
/** Few free copies let a small cluster reach the limits. */
const limits = (values: Partial<GuardLimits>) => ({
  limits: { ...DEFAULT_CALC_CONFIG.limits, ownPodCopies: 1, otherPodCopies: 8, ...values },
});
const distinctRules = (count: number, selector = "all()"): Rule[] =>
  times(count, (i) => ({ src_selector: `${selector} && !has(x${i})` }));

function pod(namespace: string, i: number, host = HOST, names = ["p0"]): KV {
  const labels = labelMap({ "projectcalico.org/namespace": namespace });
  const ports = names.map((name, n) => ({ name, protocol: "tcp" as const, port: n + 1 }));
  return workload(
    `${namespace}-${i}`,
    { labels, ports, profile_ids: [`kns.${namespace}`], ipv4_nets: [`${address(i)}/32`] },
    host,
  );
}

function guestNets(count: number): KV {
  const value = {
    nets: times(count, (i) => `${address(i + 10)}/32`),
    labels: labelMap({ "projectcalico.org/namespace": "guest" }),
    profile_ids: ["kns.guest"],
  };
  return { key: { type: "NetworkSet", name: "guest/nets" }, value };
}

function namespaced(namespace: string, name: string, rules: Rule[], more: Partial<Policy> = {}): KV {
  const selector = `projectcalico.org/namespace == '${namespace}'`;
  return policy(name, { selector, inbound_rules: rules, ...more }, "NetworkPolicy", namespace);
}

const BASE = [pod("shop", 1), pod("guest", 2), namespaced("shop", "victim", distinctRules(1))];

/** Feeds each datastore state, combined with BASE, to the calculation graph in turn, and describes the result. */
function run(states: State[], config: Partial<CalcGraphConfig> = {}) {
  const harness = new GraphHarness(HOST, config);
  harness.inSync();
  const messages = states.flatMap((state) => {
    harness.setState([...BASE, ...state]);
    harness.flush();
    return harness.messages;
  });
  const policies = messages.filter((message) => message.msg === "ActivePolicyUpdate");
  const sets = messages.filter((message) => message.msg === "IPSetUpdate");
  return {
    harness,
    rejected: harness.graph
      .rejections()
      .map(({ name }) => name)
      .sort(),
    rules: (name: string) => policies.findLast(({ id }) => id.name === name)?.policy.inbound_rules ?? [],
    initialMembers: (setId: string | undefined) => sets.findLast(({ id }) => id === setId)?.members,
  };
}

const wideSlice = (addresses: number, ports: number): KV =>
  slice(
    "wide",
    "wide",
    times(addresses, address),
    times(ports, (i) => ({ port: i + 1 })),
  );
const SERVICE_POLICY = policy("admin", {
  inbound_rules: [
    { action: "allow", dst_service_ns: "default", dst_service: "wide" },
    { action: "deny", dst_service_ns: "default", dst_service: "wide" },
    { action: "allow", dst_service_ns: "default", dst_service: "small" },
  ],
});

test("does not expand an EndpointSlice that no rule uses", () => {
  assert.deepEqual(run([[wideSlice(5000, 4000)]], limits({ serviceMembers: Infinity })).rejected, []);
});

test("fails closed only for the rules that name an oversized Service", () => {
  const { rejected, rules, initialMembers } = run([
    [SERVICE_POLICY, wideSlice(5000, 4000), slice("s", "small", ["10.9.0.1"])],
  ]);
  const [allow, deny, other] = rules("admin");
  assert.deepEqual(rejected, ["admin"]);
  assert.deepEqual(initialMembers(allow?.dst_ip_port_set_ids?.[0]), []);
  assert.equal(deny?.dst_ip_port_set_ids, undefined);
  assert.equal(initialMembers(deny?.dst_ip_set_ids?.[0])?.length, 5000);
  assert.deepEqual(initialMembers(other?.dst_ip_port_set_ids?.[0]), ["10.9.0.1,tcp:80"]);
});

test("counts a Service toward its namespace's limit only while a rule on this host names it", () => {
  const slices = [wideSlice(4, 1), slice("s", "other", times(4, address))];
  const rules = [{ src_service_ns: "default", src_service: "other" }];
  const idle = [
    SERVICE_POLICY,
    ...slices,
    policy("other", { selector: "has(x)", inbound_rules: rules }),
    profileRules("other", rules),
  ];
  const rejectedAfter = (...steps: State[]): string[] => run(steps, limits({ serviceMembers: 5 })).rejected;
  assert.deepEqual(rejectedAfter(idle), []);
  for (const user of [{ labels: labelMap({ x: "" }) }, { profile_ids: ["other"] }]) {
    const active = [...idle, workload("user", user)];
    assert.deepEqual(rejectedAfter(idle, active), ["admin"]);
    assert.deepEqual(rejectedAfter(active, idle), []);
  }
});

test("charges remote workloads per address, however they are grouped", () => {
  const nets = times(100, (i) => `${address(10 + i)}/32`);
  const shared = { labels: labelMap({ peer: "" }), profile_ids: ["kns.guest"] };
  const endpoints = (parts: string[][]): State =>
    parts.map((ipv4_nets, i) => workload(`w${i}`, { ...shared, ipv4_nets }, "remote"));
  const rules = [...distinctRules(2, "has(peer)"), { src_selector: "has(peer)", protocol: "tcp", src_ports: ["p0"] }];
  const p = namespaced("guest", "p", rules);
  for (const peers of [endpoints(nets.map((net) => [net])), endpoints([nets, []]), [peerGroup("g", nets, shared)]])
    assert.deepEqual(
      [199, 200].map((members) => run([[p, ...peers]], limits({ members })).rejected),
      [["p"], []],
    );
  const growing = times(101, (size) => [p, peerGroup("g", nets.slice(0, size), shared)]);
  assert.deepEqual(run(growing, limits({ members: 199 })).rejected, ["p"]);
});

test("charges a named port for network sets only if it has a selector", () => {
  const sets = times(50, (i) => networkSet(`s${i}`, [address(1000 + i)], {}));
  const flood = times(100, (i) => pod("guest", 10 + i, "remote"));
  const reasons = (rule: Rule, objects: State): string => {
    const p = policy(
      "p",
      { inbound_rules: times(10, (i) => ({ ...rule, protocol: "tcp", src_ports: [`p${i}`] })) },
      "NetworkPolicy",
      "other",
    );
    const { graph } = run([[p, ...objects]], limits({ members: 50 })).harness;
    return graph
      .rejections()
      .map(({ reason }) => reason)
      .join();
  };
  assert.equal(reasons({}, sets), "");
  assert.match(reasons({}, [...sets, ...flood]), /omit namespace guest/);
  assert.match(reasons({ src_selector: "!has(x)" }, sets), /too many selectors/);
});

test("does not charge a local set for remote pods", () => {
  const names = times(10, (i) => `p${i}`);
  const remote = times(100, (i) => pod("shop", 10 + i, "remote", names));
  const ports = names.map((name) => ({ protocol: "tcp", dst_ports: [name] }));
  const isRejected = (inbound: Rule[], outbound_rules: Rule[], members: number): boolean =>
    run([[...remote, namespaced("guest", "p", inbound, { outbound_rules })]], limits({ members })).rejected.length > 0;
  assert.equal(isRejected(ports, [], 20), false);
  assert.equal(isRejected(ports.slice(0, 8), ports.slice(0, 8), 40), false);
  assert.equal(isRejected([], ports, 40), true);
  const selectors = times(20, (i) => ({ dst_selector: `!has(x${i})` }));
  assert.equal(isRejected(selectors, [], 40), false);
  assert.equal(isRejected(selectors, [], 20), true);
});

test("uses one IP set for a long list of port names", () => {
  const names = namespaced("guest", "names", [{ protocol: "tcp", dst_ports: times(130_000, (i) => `n${i % 500}`) }]);
  const { rules, initialMembers } = run([[names, pod("guest", 3, HOST, ["n1", "other", "n499"])]]);
  assert.deepEqual(rules("names")[0]?.dst_named_port_ip_set_ids?.map(initialMembers), [
    ["10.0.0.3,tcp:1", "10.0.0.3,tcp:3"],
  ]);
});

const HALF = `a == '${"b".repeat(600_000)}'`;
const portRules = times(1000, (i): Rule => ({ protocol: "tcp", src_ports: [`p${i}`] }));
const ATTACKS: Record<string, readonly [policy: KV, reason: RegExp, objects?: State]> = {
  "selectors that are too long once joined": [
    namespaced("guest", "bad", [{ src_selector: HALF, "!src_selector": HALF }]),
    /Cannot parse/,
  ],
  "an invalid selector": [namespaced("guest", "bad", [{}], { selector: "((" }), /Cannot parse/],
  "many selectors of a large NetworkSet": [
    namespaced("guest", "bad", distinctRules(1000)),
    /too many selectors/,
    [guestNets(20_000)],
  ],
  "many named ports of many pods": [
    namespaced("guest", "bad", portRules),
    /too many selectors/,
    times(200, (i) => pod("guest", i + 10, "remote")),
  ],
};
for (const [title, [bad, reason, objects = []]] of Object.entries(ATTACKS))
  test(`closes only the policy with ${title}`, () => {
    const good = namespaced("guest", "good", distinctRules(1));
    const { harness, rejected, rules } = run([
      [good, bad],
      [good, bad, ...objects],
    ]);
    assert.deepEqual(rejected, ["bad"]);
    assert.match(harness.graph.rejections()[0]?.reason ?? "", reason);
    assert.deepEqual(
      ["bad", "good", "victim"].map((name) => rules(name).map(({ action }) => action)),
      [[], ["allow"], ["allow"]],
    );
    assert.equal(harness.state.ipSets.size, 1);
    harness.setState([]);
    harness.flush();
    assert.deepEqual([harness.graph.rejections(), harness.graph.activity.indexedSelectors], [[], 0]);
  });

test("does not charge a namespace for another tenant's addresses", () => {
  assert.deepEqual(
    run([[namespaced("shop", "wide", distinctRules(8)), guestNets(1000)]], limits({ members: 10 })).rejected,
    [],
  );
});

test("omits a tenant that floods another namespace's IP sets from allow rules only", () => {
  const exact: Rule[] = [{ action: "deny", src_selector: "all()" }, { "!src_selector": "all()" }];
  const wide = namespaced("shop", "wide", [...exact, { protocol: "tcp", dst_ports: ["p0"] }, ...distinctRules(20)]);
  const states = [[wide], [wide, guestNets(100)]];
  const { harness, rules, initialMembers } = run(states, limits({ members: 100 }));
  const [deny, negated, named, allow] = rules("wide");
  const all = [setId.selector("all()")];
  assert.deepEqual([deny?.src_ip_set_ids, negated?.not_src_ip_set_ids], [all, all]);
  assert.deepEqual(named?.dst_named_port_ip_set_ids?.map(initialMembers), [["10.0.0.1,tcp:1"]]);
  assert.deepEqual(allow?.src_ip_set_ids?.map(initialMembers), [["10.0.0.1/32"]]);
  assert.match(harness.graph.rejections()[0]?.reason ?? "", /omit namespace guest/);
  runSequence(
    states.map((state) => [...BASE, ...state]),
    () => {},
    limits({ members: 100 }),
  );
});

const guestSelectors = (count: number, kind: "NetworkPolicy" | "StagedNetworkPolicy" = "NetworkPolicy"): KV[] =>
  times(count, (i) => {
    const selector = `projectcalico.org/namespace == 'guest' && !has(x${i}) && !has(off)`;
    return policy(`s${i}`, { selector, inbound_rules: [{}] }, kind, "guest");
  });

test("stops matching the selectors of a namespace that has far too many bindings", () => {
  const [policies, pods] = [guestSelectors(300), times(100, (i) => pod("guest", i + 10))];
  for (const first of [policies, pods]) {
    const { harness, rejected, rules } = run([first, [...policies, ...pods]], limits({ bindings: 500 }));
    assert.equal(rejected.length, 300);
    assert.deepEqual(
      ["s0", "victim"].map((name) => rules(name).map(({ action }) => action)),
      [[], ["allow"]],
    );
    assert.ok(harness.graph.activity.selectorEvaluations < 5000);
  }
});

test("does not close enforced policies because staged policies have too many bindings", () => {
  const state = [namespaced("guest", "good", [{}]), ...guestSelectors(20, "StagedNetworkPolicy")];
  assert.equal(run([state], limits({ bindings: 3 })).rules("good")[0]?.action, "allow");
});

test("stops and resumes matching independently of the update order", () => {
  const crowded = [...guestSelectors(3), pod("guest", 3), pod("guest", 4)];
  const states = [
    guestSelectors(3),
    crowded,
    [...crowded, profileLabels("kns.guest", { off: "" })],
    guestSelectors(7),
    guestSelectors(6),
  ];
  runSequence(
    states.map((state) => [...BASE, ...state]),
    () => {},
    limits({ bindings: 3 }),
  );
});

test("admits a policy that is active only because of a hint last", () => {
  const hint = { selector: "has(nobody)", performance_hints: ["AssumeNeededOnEveryNode"] } as const;
  const state = [
    namespaced("guest", "a", [{ src_selector: "!has(a)" }], hint),
    namespaced("guest", "b", distinctRules(2)),
  ];
  assert.deepEqual(run([state], limits({ members: 1 })).rejected, ["a"]);
});

test("bounds the matches that one profile update starts", () => {
  const objects = [
    namespaced("guest", "bad", [...distinctRules(2, "has(off)"), ...distinctRules(1000, "has(on)")]),
    ...times(2000, (i) => pod("guest", i + 10, "remote")),
  ];
  const states = ["off", "on"].map((label) => [...objects, profileLabels("kns.guest", { [label]: "" })]);
  const { harness, rejected } = run(states, limits({ members: 5000 }));
  assert.deepEqual(rejected, ["bad"]);
  assert.ok(harness.graph.activity.selectorEvaluations < 500_000);
  assert.deepEqual(harness.normalized, freshState([...BASE, ...(states[1] ?? [])], limits({ members: 5000 })));
});

test("lists one rejected allow-only policy, and nothing after a rejected policy that denies", () => {
  const policies = (action: "allow" | "deny") => [
    ...times(6, (i) => namespaced("guest", `p${i}`, [{ action: i === 3 ? action : "allow" }])),
    namespaced("guest", "small", [{}], { selector: "has(small)" }),
  ];
  const small = workload("small", { labels: labelMap({ "projectcalico.org/namespace": "guest", small: "" }) }, HOST);
  for (const [first, last, expected] of [
    ["deny", "allow", "p0,small"],
    ["allow", "deny", "p0,p3"],
  ] as const) {
    const { harness, rejected, rules } = run(
      [
        [small, ...policies(first)],
        [small, ...policies(last)],
      ],
      limits({ bindings: 2 }),
    );
    const update = harness.messages
      .filter((message) => message.msg === "WorkloadEndpointUpdate")
      .find(({ id }) => id.workload.includes("small"));
    assert.equal(update?.endpoint.tiers[0]?.ingress_policies.map(({ name }) => name).join(), expected);
    assert.deepEqual([rejected.length, rules("p3").length, rules("small").length], [6, Number(last === "deny"), 1]);
  }
});

test("does not count large network sets that different selectors match", () => {
  const feeds = times(
    5,
    (i): KV => ({
      key: { type: "NetworkSet", name: `feed-${i}` },
      value: { nets: times(500, (j) => `${address(1000 * (i + 1) + j)}/32`), labels: labelMap({ feed: `${i}` }) },
    }),
  );
  const selectors = [...times(5, (i) => `feed == '${i}'`), "has(feed)"];
  const block = namespaced(
    "guest",
    "block",
    selectors.map((src_selector) => ({ action: "deny", src_selector })),
  );
  const global = policy("admin", { inbound_rules: distinctRules(20, "has(feed)") });
  assert.deepEqual(run([[...feeds, block, global]], limits({ members: 10 })).rejected, []);
});

test("rejects and readmits policies independently of the update order", () => {
  const policies = [SERVICE_POLICY, ...times(3, (i) => namespaced("guest", `p${i}`, distinctRules(i + 1)))];
  const extras = [[guestNets(1), wideSlice(2, 2)], [guestNets(9), wideSlice(3, 3)], [guestNets(30)], [pod("guest", 3)]];
  runSequence(
    extras.map((extra) => [...BASE, ...policies, ...extra]),
    () => {},
    limits({ members: 10, bindings: 2, serviceMembers: 5 }),
  );
});

test("reports an update that throws and applies the others", () => {
  const broken = { key: { type: "NetworkSet", name: "broken" }, value: { nets: 1 } } as unknown as KV;
  const { rejected, rules } = run([[broken, namespaced("shop", "later", [{}])]]);
  assert.match(rejected.join(), /broken$/);
  assert.equal(rules("later").length, 1);
});

test("restores rejected policies in steps of a given number of IP sets", () => {
  const policies = times(5, (i) => namespaced("guest", `p${i}`, distinctRules(10, `!has(p${i})`)));
  const { harness, rejected } = run([[...policies, guestNets(100)]], limits({ members: 100 }));
  assert.equal(rejected.length, 5);
  harness.setState([...BASE, ...policies]);
  const steps = times(3, () => {
    harness.graph.flush(20);
    return `${harness.graph.rejections().length} rejected, ${harness.graph.isRestoring ? "restoring" : "done"}`;
  });
  assert.deepEqual(steps, ["3 rejected, restoring", "1 rejected, restoring", "0 rejected, done"]);
  assert.deepEqual(harness.normalized, run([policies], limits({ members: 100 })).harness.normalized);
});

test("rejects nothing for an overload that starts and ends between two flushes", () => {
  const policies = times(60, (i) => namespaced("guest", `p${i}`, distinctRules(10, `!has(p${i})`)));
  const { harness } = run([policies]);
  harness.setState([...BASE, ...policies, ...times(200, (i) => pod("guest", i + 10, "remote"))]);
  assert.notDeepEqual(harness.graph.rejections(), []);
  harness.setState([...BASE, ...policies]);
  harness.graph.flush(0);
  assert.deepEqual(harness.graph.rejections(), []);
});

/** Returns the dual-stack pods of namespace "big", in groups of 500. */
function workers(count: number, names = ["http", "grpc", "metrics", "admin", "debug"]): State {
  const labels = labelMap({ "projectcalico.org/namespace": "big", worker: "" });
  const ports = names.map((name, i) => ({ name, protocol: "tcp" as const, port: i + 1 }));
  return times(count / 500, (group) => {
    const ids = times(500, (i) => 10 + 500 * group + i);
    const nets = ids.flatMap((i) => [`${address(i)}/32`, `fd00::${i.toString(16)}/128`]);
    return peerGroup(`g${group}`, nets, { labels, ports, profile_ids: ["kns.big"] });
  });
}

/** Returns policies that each select all workers in another way, for ingress and for egress to named ports. */
const workerPolicies = (namespace: string, count: number, names: string[]): State =>
  times(count, (i) => {
    const selector = `has(worker) && !has(x${i})`;
    const outbound_rules: Rule[] = names.map((name) => ({
      protocol: "tcp",
      dst_selector: selector,
      dst_ports: [name],
    }));
    const inbound: Rule = { protocol: "tcp", src_selector: selector, dst_ports: ["http"] };
    return namespaced(namespace, `p${i}`, [inbound], { outbound_rules });
  });

test("enforces ten policies with named ports in a namespace of 25,000 dual-stack pods", () => {
  const { rejected, rules, initialMembers } = run([
    [pod("big", 3), ...workers(25_000), ...workerPolicies("big", 10, ["http"])],
  ]);
  assert.deepEqual(rejected, []);
  assert.equal(initialMembers(rules("p9")[0]?.src_ip_set_ids?.[0])?.length, 50_000);
});

test("gives a pod's address 32 free copies in its own namespace and 16 in another, whatever its other ports", () => {
  const config = { limits: { ...DEFAULT_CALC_CONFIG.limits, members: 10 } };
  const rejectedOf = (...policies: Parameters<typeof workerPolicies>): number =>
    run([[pod("big", 3), ...workers(500), ...workerPolicies(...policies)]], config).rejected.length;
  assert.deepEqual([rejectedOf("big", 32, []), rejectedOf("big", 33, [])], [0, 1]);
  assert.deepEqual([rejectedOf("big", 10, ["http", "grpc"]), rejectedOf("big", 11, ["http", "grpc"])], [0, 1]);
  assert.deepEqual([rejectedOf("guest", 16, []), rejectedOf("guest", 17, []) > 0], [0, true]);
});

test("gives no free copies to ports that repeat a name", () => {
  const pods = workers(
    500,
    times(50, () => "http"),
  );
  const { rejected } = run([[pod("big", 3), ...pods, ...workerPolicies("big", 3, ["http"])]]);
  assert.deepEqual(rejected, ["p2"]);
});

test("states the count, the limit and the budget that raises it", () => {
  const budget = { rules: 100, addresses: 100 };
  const cases: [State, reason: RegExp, raised: keyof typeof budget][] = [
    [
      [namespaced("guest", "p", distinctRules(42, "!has(a)")), guestNets(1000)],
      /at least 40,034 repeated addresses, and the limit is 40,000\. .*"addresses" in BULRUSH_BUDGET/,
      "addresses",
    ],
    [
      [...guestSelectors(151), ...times(99, (i) => pod("guest", i + 10))],
      /at least 15,100 pairs of a policy and a pod, and the limit is 15,000\. .*"rules" in BULRUSH_BUDGET/,
      "rules",
    ],
    [
      [SERVICE_POLICY, wideSlice(1510, 100)],
      /^Service default.wide .* at least 151,000 pairs .* limit is 150,000\. .*"addresses" in BULRUSH_BUDGET/,
      "addresses",
    ],
  ];
  for (const [state, reason, raised] of cases) {
    assert.match(run([state]).harness.graph.rejections()[0]?.reason ?? "", reason);
    assert.deepEqual(run([state], { limits: guardLimits({ ...budget, [raised]: 110 }, budget) }).rejected, []);
  }
  assert.deepEqual(guardLimits({ rules: 1, addresses: 1 }, budget), DEFAULT_CALC_CONFIG.limits);
});
