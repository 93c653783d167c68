/**
 * Generates NetworkPolicy test cases. Each family varies one part of the specification. The cases contain no verdicts:
 * `cellsOf` computes those with the evaluator. To add a case, add a row to one of the tables.
 *
 * oracle-explain.unit.test.ts compares all cases with `explain`. The scenarios `oracle-kernel`, `oracle-vxlan`, `direct`
 * and `cluster` check them with real packets. `direct` and the short forms sample the families by seed.
 */
import { seededRandom } from "@bulrush/base";
import { Choices } from "@bulrush/testkit";
import type {
  ClusterState,
  PolicyType,
  Labels,
  Peer,
  PolicyPort,
  PolicySpec,
  Requirement,
  Selector,
} from "./network-policy-evaluator.ts";
import { FIXTURE, fixturePod } from "./network-policy-fixture.ts";

export interface NetworkPolicyCase {
  readonly family: string;
  /** Unique among all cases. */
  readonly title: string;
  /** The successive states of the cluster. */
  readonly steps: readonly ClusterState[];
}

/** Rows by title. */
type Table<T> = Readonly<Record<string, T>>;
/** A rule of either direction. */
interface Rule {
  readonly peers?: readonly Peer[];
  readonly ports?: readonly PolicyPort[];
}
/** A policy that has no name yet. Its namespace defaults to `orders`. */
type Draft = PolicySpec & { readonly namespace?: string };
/** The policies of a step, and the parts of the cluster that differ from the fixture. */
type Step = Partial<Omit<ClusterState, "policies">> & { readonly drafts: readonly Draft[] };
/** A case's title and steps. */
type Row = readonly [title: string, steps: readonly Step[]];

const DIRECTIONS = ["Ingress", "Egress"] as const;
const NAME = "kubernetes.io/metadata.name";

const labeled = (matchLabels: Labels): Selector => ({ matchLabels });
const where = (...matchExpressions: Requirement[]): Selector => ({ matchExpressions });
const isIn = (key: string, ...values: string[]): Requirement => ({ key, operator: "In", values });
const notIn = (key: string, ...values: string[]): Requirement => ({ key, operator: "NotIn", values });
const has = (key: string): Requirement => ({ key, operator: "Exists" });
const lacks = (key: string): Requirement => ({ key, operator: "DoesNotExist" });
const block = (cidr: string, ...except: string[]): Peer => ({
  ipBlock: except.length === 0 ? { cidr } : { cidr, except },
});

const FRONTEND = labeled({ role: "frontend" });
const BACKEND = labeled({ role: "backend" });
const STORAGE = labeled({ role: "storage" });
const FINANCE = labeled({ team: "finance" });
const LOCAL_FRONTEND: Rule = { peers: [{ podSelector: FRONTEND }] };
const LEDGER: Rule = { peers: [{ namespaceSelector: FINANCE }] };

/** Returns the `ingress` or `egress` field with these rules. */
function section(direction: PolicyType, rules: readonly Rule[]): Pick<PolicySpec, "ingress" | "egress"> {
  const field = direction === "Ingress" ? "from" : "to";
  const list = rules.map(({ peers, ...rest }) => (peers === undefined ? rest : { ...rest, [field]: peers }));
  return direction === "Ingress" ? { ingress: list } : { egress: list };
}

/** Returns a policy that isolates pods in one direction. By default, it selects all pods in its namespace. */
function allow(direction: PolicyType, rules: readonly Rule[], podSelector: Selector = {}): Draft {
  return { podSelector, policyTypes: [direction], ...section(direction, rules) };
}

function rowsOf<T>(table: Table<T>, drafts: (value: T) => readonly Draft[]): Row[] {
  return Object.entries(table).map(([title, value]) => [title, [{ drafts: drafts(value) }]]);
}

function inBothDirections(rows: (direction: PolicyType) => readonly Row[]): Row[] {
  return DIRECTIONS.flatMap((direction) =>
    rows(direction).map(([title, steps]): Row => [`${title} (${direction})`, steps]),
  );
}

/** Returns a case for each row and direction, in which one policy has the row's rules. */
function ruleRows<T>(table: Table<T>, rules: (value: T) => readonly Rule[], podSelector?: Selector): Row[] {
  return inBothDirections((direction) => rowsOf(table, (value) => [allow(direction, rules(value), podSelector)]));
}

/** Every value of `policyTypes`, with each rule list missing, empty or filled. */
function policyTypeRows(): Row[] {
  const types: Table<Pick<PolicySpec, "policyTypes">> = {
    "default types": {},
    "type Ingress": { policyTypes: ["Ingress"] },
    "type Egress": { policyTypes: ["Egress"] },
    "both types": { policyTypes: ["Egress", "Ingress"] },
  };
  const lists = (direction: PolicyType, rule: Rule) =>
    Object.entries({ missing: {}, empty: section(direction, []), filled: section(direction, [rule]) });
  return lists("Ingress", LOCAL_FRONTEND).flatMap(([ingressShape, ingress]) =>
    lists("Egress", LEDGER).flatMap(([egressShape, egress]) =>
      rowsOf(types, (policyTypes) => [{ podSelector: BACKEND, ...policyTypes, ...ingress, ...egress }]).map(
        ([title, steps]): Row => [`${title}, ingress ${ingressShape}, egress ${egressShape}`, steps],
      ),
    ),
  );
}

const POD_SELECTORS: Table<Selector> = {
  "no requirement": {},
  "one label": labeled({ track: "stable" }),
  "two labels": labeled({ role: "backend", track: "stable-next" }),
  "two labels that no one pod of the namespace has": labeled({ role: "backend", track: "stable" }),
  "an empty label value": labeled({ "example.com/backup": "" }),
  "a label that only the namespace has": labeled({ team: "sales" }),
  "In with two values": where(isIn("role", "frontend", "storage")),
  "NotIn, which a missing label satisfies": where(notIn("track", "stable")),
  "NotIn with two values": where(notIn("role", "frontend", "backend")),
  "NotIn with the empty value": where(notIn("example.com/backup", "")),
  Exists: where(has("track")),
  DoesNotExist: where(lacks("role")),
  "two expressions on one key": where(has("role"), notIn("role", "backend")),
  "a label and an expression": { ...STORAGE, ...where(lacks("track")) },
};

const NAMESPACE_SELECTORS: Table<Selector> = {
  "no requirement": {},
  "a label that a pod elsewhere also has": labeled({ env: "prod" }),
  "a label that pods elsewhere have as their role": BACKEND,
  "two labels": labeled({ env: "prod", team: "finance" }),
  "an empty label value": labeled({ "example.com/audited": "" }),
  "the name label": labeled({ [NAME]: "sandbox" }),
  "the name label with In": where(isIn(NAME, "orders", "sandbox", "absent")),
  "the name label with NotIn": where(notIn(NAME, "orders")),
  "a label called name, which is not the name label": labeled({ name: "ledger" }),
  "NotIn, which a missing label satisfies": where(notIn("team", "finance")),
  Exists: where(has("team")),
  DoesNotExist: where(lacks("example.com/audited")),
  "a label and an expression": { ...labeled({ env: "prod" }), ...where(notIn("team", "sales", "legal")) },
};

const SELECTOR_PAIRS: Table<readonly [namespaces: Selector, pods: Selector]> = {
  labels: [FINANCE, STORAGE],
  negations: [where(lacks("team")), where(notIn("role", "frontend"))],
  "all namespaces and some pods": [{}, BACKEND],
  "some namespaces and all pods": [labeled({ [NAME]: "sandbox" }), {}],
};

/** The same two selectors intersect in one peer, and add up in two. Each rule's ports apply only to its own peers. */
function peerCombinationRows(): Row[] {
  const layouts: Table<(namespaces: Peer, pods: Peer) => Rule[]> = {
    "in one peer": (namespaces, pods) => [{ peers: [{ ...namespaces, ...pods }] }],
    "in two peers": (namespaces, pods) => [{ peers: [namespaces, pods], ports: [{ protocol: "TCP" }] }],
    "in two rules with different ports": (namespaces, pods) => [
      { peers: [namespaces], ports: [{ port: 7000 }] },
      { peers: [pods], ports: [{ protocol: "UDP", port: 7100 }] },
    ],
  };
  return Object.entries(SELECTOR_PAIRS).flatMap(([pair, [namespaceSelector, podSelector]]) =>
    ruleRows(layouts, (layout) => layout({ namespaceSelector }, { podSelector })).map(
      ([title, steps]): Row => [`${pair} ${title}`, steps],
    ),
  );
}

const OPEN_RULES: Table<readonly Rule[]> = {
  "a rule without fields": [{}],
  "empty lists of peers and ports": [{ peers: [], ports: [] }],
  "an empty list of peers with a port": [{ peers: [], ports: [{ port: 7001 }] }],
  "a peer with an empty list of ports": [{ ...LEDGER, ports: [] }],
  "a rule without fields after a narrow rule": [{ ...LOCAL_FRONTEND, ports: [{ port: 7000 }] }, {}],
};

/** The policy also isolates the opposite direction, which must not block the replies of allowed connections. */
function openRuleRows(direction: PolicyType): Row[] {
  return rowsOf(OPEN_RULES, (rules) => [{ ...allow(direction, rules, BACKEND), policyTypes: DIRECTIONS }]);
}

const BLOCKS: Table<readonly Peer[]> = {
  "a single address": [block("10.65.5.130/32")],
  "a block that ends at a pod": [block("10.65.4.0/25")],
  "a block that starts at a pod": [block("10.65.4.128/25")],
  "a block that spans two namespaces": [block("10.65.4.0/23")],
  "a block without pods": [block("198.51.100.0/24")],
  "all IPv6 addresses, which include no IPv4 address": [block("::/0")],
  "all IPv4 addresses with an exception": [block("0.0.0.0/0", "10.65.5.0/24")],
  "two exceptions": [block("10.65.4.0/22", "10.65.4.128/25", "10.65.6.2/32")],
  "nested exceptions": [block("10.65.0.0/16", "10.65.4.0/23", "10.65.5.128/25")],
  "exceptions that cover the block": [block("10.65.5.0/24", "10.65.5.0/25", "10.65.5.128/25")],
  "another block inside an exception": [block("10.65.4.0/22", "10.65.5.0/24"), block("10.65.5.0/30")],
  "equal blocks with different exceptions": [
    block("10.65.4.0/22", "10.65.4.0/23"),
    block("10.65.4.0/22", "10.65.5.0/24", "10.65.6.0/24"),
  ],
  "a selector that matches an excepted pod": [block("10.65.4.0/23", "10.65.4.0/24"), { podSelector: STORAGE }],
};

const NUMERIC_PORTS: Table<readonly PolicyPort[]> = {
  "a number with the default protocol": [{ port: 7000 }],
  "a UDP port": [{ protocol: "UDP", port: 7000 }],
  "an SCTP port": [{ protocol: "SCTP", port: 7001 }],
  "an entry without fields, which means all of TCP": [{}],
  "a protocol without a number": [{ protocol: "UDP" }],
  "a whole protocol and one port of another": [{ protocol: "SCTP" }, { protocol: "TCP", port: 7100 }],
  "a whole protocol after one of its ports": [{ protocol: "UDP", port: 7100 }, { protocol: "UDP" }],
  "different numbers for different protocols": [
    { port: 7001 },
    { protocol: "UDP", port: 7100 },
    { protocol: "SCTP", port: 7000 },
  ],
  "two numbers with a port between them": [{ port: 7100 }, { port: 7000 }],
  "a range that includes both ends": [{ port: 7001, endPort: 7100 }],
  "a range that just misses two ports": [{ protocol: "UDP", port: 7001, endPort: 7099 }],
  "a range of one port": [{ protocol: "SCTP", port: 7000, endPort: 7000 }],
  "ranges from the lowest and to the highest port": [
    { port: 1, endPort: 7000 },
    { port: 7002, endPort: 65_535 },
  ],
};

const NAMED_PORTS: Table<Rule> = {
  "a name whose number differs between pods": { ports: [{ port: "http" }] },
  "a name whose protocol differs between pods, with the default protocol": { ports: [{ port: "stats" }] },
  "a name whose protocol differs between pods, with UDP": { ports: [{ protocol: "UDP", port: "stats" }] },
  "an SCTP name": { ports: [{ protocol: "SCTP", port: "signal" }] },
  "a name that no pod has": { ports: [{ port: "gopher" }] },
  "two names and a number": { ports: [{ port: "sql" }, { port: 7100 }, { port: "http" }] },
  "a name with a selector peer": {
    peers: [{ namespaceSelector: {}, podSelector: BACKEND }],
    ports: [{ port: "http" }],
  },
  "a name with a block peer": { peers: [block("10.65.4.0/22", "10.65.4.0/24")], ports: [{ port: "http" }] },
};

function unionRows(direction: PolicyType): Row[] {
  const opposite = direction === "Ingress" ? "Egress" : "Ingress";
  const unions: Table<readonly Draft[]> = {
    "different peers for the same pods": [allow(direction, [LOCAL_FRONTEND]), allow(direction, [LEDGER])],
    "overlapping subjects": [
      allow(direction, [{ ports: [{ port: 7000 }] }], where(has("track"))),
      allow(direction, [{ ports: [{ protocol: "UDP" }] }], where(notIn("role", "frontend"))),
    ],
    "a policy without rules takes nothing away": [allow(direction, []), allow(direction, [LEDGER], STORAGE)],
    "an open policy overrides a narrow one": [allow(direction, [{}], BACKEND), allow(direction, [LOCAL_FRONTEND])],
    "an exception does not limit another policy": [
      allow(direction, [{ peers: [block("10.65.0.0/16", "10.65.5.0/24")] }]),
      allow(direction, [{ ...LEDGER, ports: [{ port: 7001 }] }]),
    ],
    "rules outside a policy's types add nothing": [
      allow(direction, [LEDGER], BACKEND),
      { ...allow(direction, [{}], BACKEND), policyTypes: [opposite] },
    ],
    "equal policies in two namespaces have different peers": ["orders", "ledger"].map((namespace) => ({
      ...allow(direction, [{ peers: [{ podSelector: BACKEND }] }], STORAGE),
      namespace,
    })),
  };
  return rowsOf(unions, (drafts) => drafts);
}

/** The egress rule of `orders`, and the ingress rule of `ledger`. */
const BOTH_ENDS: Table<readonly [egress: Rule, ingress: Rule]> = {
  "only the source allows": [LEDGER, { peers: [{ podSelector: {} }] }],
  "only the destination allows": [LOCAL_FRONTEND, { peers: [{ namespaceSelector: {} }] }],
  "the ends allow overlapping ranges": [
    { ports: [{ port: 7000, endPort: 7001 }] },
    { ports: [{ port: 7001, endPort: 7100 }] },
  ],
  "the ends allow different protocols": [{ ports: [{ protocol: "UDP" }] }, { ports: [{ protocol: "SCTP" }] }],
  "one end names the port that the other numbers": [{ ports: [{ port: "sql" }] }, { ports: [{ port: 7000 }] }],
  "one end selects by address and the other by label": [
    { peers: [block("10.65.5.128/25")] },
    { peers: [{ namespaceSelector: {}, podSelector: BACKEND }] },
  ],
};

/** Cases in which pods, namespaces and policies change while the policy is enforced. */
function changeRows(direction: PolicyType): Row[] {
  const { pods, namespaces } = FIXTURE;
  const relabeled = (name: string, labels: Labels) => pods.map((pod) => (pod.name === name ? { ...pod, labels } : pod));
  const peers = [{ namespaceSelector: labeled({ env: "prod" }), podSelector: labeled({ track: "stable" }) }];
  const policy = allow(direction, [{ peers }], STORAGE);
  const narrowed = allow(direction, [{ peers, ports: [{ port: "http" }, { port: "sql" }] }], STORAGE);
  const before: Step = { drafts: [policy] };
  const changes: Table<readonly Partial<Step>[]> = {
    "a pod becomes a peer, and another stops being one": [
      { pods: relabeled("job", { track: "stable" }) },
      { pods: relabeled("web", {}) },
    ],
    "a pod becomes a subject, and another stops being one": [
      { pods: relabeled("job", { role: "storage" }) },
      { pods: relabeled("db", {}) },
    ],
    "a namespace loses its labels and regains them": [{ namespaces: { ...namespaces, ledger: {} } }, {}],
    "a peer and a subject are created, then deleted": [
      {
        pods: [
          ...pods.filter(({ namespace }) => namespace !== "sandbox"),
          fixturePod("ledger/report", "10.65.5.20", { role: "frontend", track: "stable" }),
          fixturePod("orders/cache", "10.65.4.21", { role: "storage" }),
        ],
      },
      {},
    ],
    "a namespace of peers is created": [
      {
        namespaces: { ...namespaces, returns: { env: "prod" } },
        pods: [...pods, fixturePod("returns/api", "10.65.7.1", { role: "backend", track: "stable" })],
      },
    ],
    "a policy is narrowed, then deleted": [{ drafts: [narrowed] }, { drafts: [] }],
    "a policy moves to other pods": [{ drafts: [{ ...policy, podSelector: BACKEND }] }],
    "a second policy is added, then the first loses its rules": [
      { drafts: [policy, allow(direction, [{ ports: [{ protocol: "UDP" }] }], STORAGE)] },
      { drafts: [allow(direction, [], STORAGE), allow(direction, [{ ports: [{ protocol: "UDP" }] }], STORAGE)] },
    ],
  };
  return Object.entries(changes).map(([title, steps]) => [
    title,
    [before, ...steps.map((step) => ({ ...before, ...step }))],
  ]);
}

/** Returns all cases, always the same and in the same order. */
export function networkPolicyCases(): NetworkPolicyCase[] {
  const families: Table<readonly Row[]> = {
    "policy types": policyTypeRows(),
    subjects: rowsOf(POD_SELECTORS, (podSelector) => [
      { ...allow("Ingress", [LEDGER], podSelector), ...section("Egress", [LOCAL_FRONTEND]), policyTypes: DIRECTIONS },
      // Without this policy, a selector that matches no pod would leave no flow denied.
      { ...allow("Ingress", [], FRONTEND), namespace: "sandbox" },
    ]),
    "pod peers": ruleRows(POD_SELECTORS, (podSelector) => [{ peers: [{ podSelector }] }]),
    "namespace peers": ruleRows(NAMESPACE_SELECTORS, (namespaceSelector) => [
      { peers: [{ namespaceSelector }], ports: [{ protocol: "TCP" }, { protocol: "SCTP" }] },
    ]),
    "peer combinations": peerCombinationRows(),
    "open rules": inBothDirections(openRuleRows),
    "IP blocks": ruleRows(BLOCKS, (peers) => [{ peers }]),
    "numeric ports": ruleRows(NUMERIC_PORTS, (ports) => [{ ports }], where(has("track"))),
    "named ports": ruleRows(NAMED_PORTS, (rule) => [rule]),
    unions: inBothDirections(unionRows),
    "both ends": rowsOf(BOTH_ENDS, ([egress, ingress]) => [
      allow("Egress", [egress]),
      { ...allow("Ingress", [ingress]), namespace: "ledger" },
    ]),
    changes: inBothDirections(changeRows),
  };
  const rows = Object.entries(families).flatMap(([family, list]) => list.map((row) => ({ family, row })));
  return rows.map(({ family, row: [title, steps] }, number) => ({
    family,
    title: `${family}: ${title}`,
    steps: steps.map(({ drafts, ...rest }) => ({
      ...FIXTURE,
      ...rest,
      // Cases share no policy name, because an API server would keep the `policyTypes` that it defaulted earlier.
      policies: drafts.map(({ namespace = "orders", ...spec }, i) => ({
        namespace,
        name: `case-${number}-${i}`,
        spec,
      })),
    })),
  }));
}

/** Draws `count` different cases. The families take turns in random order, so that a small sample covers many. */
export function sampleCases(count: number, seed: number): NetworkPolicyCase[] {
  const choices = new Choices(seededRandom(seed));
  const shuffled = <T>(list: readonly T[]): T[] => choices.some(list, list.length, list.length);
  const families = [...Map.groupBy(networkPolicyCases(), ({ family }) => family).values()];
  return shuffled(families)
    .flatMap((cases) => shuffled(cases).map((testCase, turn) => ({ testCase, turn })))
    .sort((a, b) => a.turn - b.turn)
    .slice(0, count)
    .map(({ testCase }) => testCase);
}
