import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { isBlocking, type Update, validateResource } from "@bulrush/model";
import { assertGolden, Choices, tempDirectory, testRandom } from "@bulrush/testkit";
import { kv, node, PASSWORD, renderFor, resource } from "../testing/resources.ts";

const file = join(tempDirectory(), "bird.conf");
function parsed(text: string | undefined): string {
  writeFileSync(file, must(text, "a configuration"));
  execFileSync("bird", ["-p", "-c", file], { timeout: 60_000 });
  return text ?? "";
}

const BFD = { annotations: { "bulrush.io/bfd": "true" } };
const ROUTER = { peerIP: "192.0.2.254", asNumber: 65_000 };
const REFLECTOR = { routeReflectorClusterID: "1.0.0.1" };
const MISSING = { secretKeyRef: { name: "bgp", key: "missing" } };
const peer = (name: string, spec: object) => resource("BGPPeer", name, spec);
const configuration = (spec: object, name = "default") => resource("BGPConfiguration", name, spec);
const NO_MESH = configuration({ nodeToNodeMeshEnabled: false });
const PAIR = [node(1), node(2)];
const peersOf = (id: number, updates: Update[]) =>
  renderFor(id, updates)
    .sessions.filter(({ name }) => name.includes("192"))
    .map(({ name, source }) => `${name.split("_").at(-1)} ${source}`);

const EVERYTHING = [
  node(1, REFLECTOR, { rr: "" }),
  node(2),
  node(3, { asNumber: "1.1", ipv4Address: "198.18.0.3/26" }),
  configuration({
    asNumber: 64_600,
    logSeverityScreen: "Warning",
    bindMode: "None",
    ignoredInterfaces: ["docker*"],
    ipv4NormalRoutePriority: 500,
    nodeMeshPassword: PASSWORD,
    nodeMeshMaxRestartTime: "3m",
    serviceClusterIPs: [{ cidr: "10.96.0.0/16" }, { cidr: "fd96::/112" }],
    serviceExternalIPs: [{ cidr: "203.0.113.7/32" }],
    communities: [{ name: "pods", value: "1:2:3" }],
    prefixAdvertisements: [{ cidr: "10.65.0.0/16", communities: ["pods", "4:5"] }],
  }),
  configuration({ listenPort: 1790 }, "node.n2"),
  peer("reflectors", { peerSelector: "has(rr)" }),
  resource(
    "BGPPeer",
    "router",
    { ...ROUTER, node: "n1", password: PASSWORD, filters: ["f"], keepOriginalNextHop: true },
    BFD,
  ),
  peer("far", {
    nodeSelector: "has(rr)",
    peerIP: "[2001:db8:9::1]:1179",
    asNumber: 65_001,
    localASNumber: 7,
    reachableBy: "2001:db8::fe",
    ttlSecurity: 2,
    keepaliveTime: "100s",
    maxRestartTime: "30s",
    numAllowedLocalASNumbers: 2,
    sourceAddress: "None",
    nextHopMode: "Self",
    filters: ["f"],
  }),
  resource("BGPFilter", "f", {
    importV4: [{ action: "Reject", cidr: "10.0.0.0/8", matchOperator: "NotIn", prefixLength: { min: 16, max: 24 } }],
    exportV4: [{ action: "Reject", source: "RemotePeers", interface: "eth*", peerType: "eBGP", priority: 9 }],
    importV6: [{ action: "Reject", communities: { values: ["1:2"] }, asPathPrefix: [1, "1.2"] }],
    exportV6: [
      {
        action: "Accept",
        cidr: "fd65:1::/64",
        matchOperator: "Equal",
        operations: [
          { addCommunity: { value: "6:7" } },
          { prependASPath: { prefix: [8, 9] } },
          { setPriority: { value: 1 } },
        ],
      },
    ],
  }),
  kv({ type: "IPPool", cidr: "10.64.0.0/14" }, {}),
  kv({ type: "IPPool", cidr: "10.66.0.0/16" }, { disableBGPExport: true }),
  kv({ type: "ServiceAddress", cidr: "10.96.0.9/32" }, { nodes: ["n2"] }),
];

for (const [name, id] of [
  ["reflector", 1],
  ["client", 2],
] as const) {
  test(`renders the golden file of a ${name}, whatever the order of updates`, () => {
    const { text, problems } = renderFor(id, EVERYTHING);
    assert.deepEqual(problems, []);
    assertGolden(new URL(`testdata/${name}.conf`, import.meta.url), parsed(text));
    assert.equal(renderFor(id, EVERYTHING.toReversed()).text, text);
  });
}

test("leaves reflectors, Windows nodes and unusable addresses out of the mesh", () => {
  const unusable = node(5, { ipv4Address: "0.0.0.0/0", ipv6Address: "fe80::1/64" });
  const updates = [...PAIR, node(3, REFLECTOR), node(4, {}, { "kubernetes.io/os": "windows" }), unusable];
  assert.deepEqual(
    renderFor(1, updates).sessions.map(({ name }) => name),
    ["peer_192_0_2_2", "peer_2001_db8__2"],
  );
  assert.deepEqual(peersOf(3, updates), []);
});

test("reverses a peering with a node's address and AS, unless it is manual", () => {
  const reversed = (spec: object) =>
    peersOf(2, [...PAIR, node(3), NO_MESH, peer("p", { node: "n1", peerIP: "192.0.2.2", asNumber: 64_512, ...spec })]);
  assert.deepEqual(reversed({}), ["1 BGPPeer p"]);
  assert.deepEqual(reversed({ reversePeering: "Manual" }), []);
  assert.deepEqual(reversed({ asNumber: 1 }), []);
});

test("names an unusable peer, and changes nothing else", () => {
  const base = [...PAIR, resource("BGPFilter", "typo", { importV4: [{ action: "Accept", cdir: "10.0.0.0/8" }] })];
  const cases: [object, RegExp, string?][] = [
    [{ password: MISSING }, /Key missing of Secret bgp/],
    [{ password: {} }, /secretKeyRef/],
    [{ pasword: PASSWORD }, /pasword/],
    [{ filters: ["absent"] }, /BGPFilter absent/],
    [{ filters: ["typo"] }, /BGPFilter typo.*cdir/],
    [{ nodeSelector: "has(" }, /nodeSelector/],
    [{ peerIP: 5 }, /peerIP/],
    [{ asNumber: 0 }, /asNumber/],
    [{ maxRestartTime: "2h" }, /maxRestartTime/],
    [{ peerIP: "fe80::1" }, /link-local/],
    [{ localWorkloadSelector: "all()" }, /not supported/],
    ...['hunter"', "hunter\n", "hunter\\", "hunter".repeat(14), ""].map((secret): [object, RegExp, string] => [
      { password: PASSWORD },
      /1 to 80/,
      secret,
    ]),
  ];
  for (const [spec, problem, secret] of cases) {
    const { text, problems } = renderFor(1, [...base, peer("bad", { ...ROUTER, ...spec })], secret);
    assert.match(problems.join(), new RegExp(`^BGPPeer bad.*${problem.source}`));
    assert.doesNotMatch(problems.join(), /hunter/);
    assert.equal(text, renderFor(1, base).text);
  }
});

test("names a BFD peer that is too distant for sourceAddress None", () => {
  const problemsOf = (peerIP: string) =>
    renderFor(1, [...PAIR, resource("BGPPeer", "r", { ...ROUTER, peerIP, sourceAddress: "None" }, BFD)]).problems;
  assert.match(problemsOf("203.0.113.9").join(), /BGPPeer r: BFD.*subnets/);
  assert.deepEqual(problemsOf("192.0.2.9"), []);
});

test("keeps the last working version of an unusable resource, and applies other changes", () => {
  const FILTER = { exportV4: [{ action: "Reject", cidr: "172.16.0.0/12", matchOperator: "In" }] };
  const PEER = { nodeSelector: "all()", peerSelector: "has(rr)", filters: ["f"], password: PASSWORD };
  const SETTINGS = { asNumber: 64_600, nodeMeshPassword: PASSWORD };
  const good = {
    filter: [resource("BGPFilter", "f", FILTER)],
    peer: [peer("p", PEER)],
    router: [peer("r", { ...ROUTER, sourceAddress: "None" })],
    settings: [configuration(SETTINGS)],
    nodes: [node(1, {}, { rr: "" }), node(2), node(3)],
  };
  const cases: [Partial<typeof good>, RegExp, (string | null)?][] = [
    [{ filter: [] }, /^BGPFilter f: does not exist/],
    [{ filter: [resource("BGPFilter", "f", { exportV4: [{ action: "Drop" }] })] }, /^BGPFilter f: .*action/],
    [{ peer: [peer("p", { ...PEER, filters: ["g"] })] }, /^BGPPeer p: BGPFilter g/],
    [{ peer: [peer("p", { ...PEER, peerSelector: "has(" })] }, /^BGPPeer p: .*peerSelector/],
    [{ peer: [peer("p", { ...PEER, nodeSelector: "has(x)", password: MISSING })] }, /^BGPPeer p: Key missing/],
    [{ settings: [configuration({ ...SETTINGS, asNumber: "x" })] }, /^BGPConfiguration default: .*asNumber/],
    [{ settings: [configuration({ nodeMeshPassword: MISSING })] }, /^BGPConfiguration default: Key missing/],
    [{ settings: [configuration({ ...SETTINGS, bindMode: "NodeIP" })] }, /^BGPConfiguration default: .*bindMode/],
    [{}, /^Key good of Secret bgp: cannot be read/, null],
    [{}, /^Key good of Secret bgp: .*newline/, "hunter\n"],
  ];
  const additions = [node(4), peer("new", { ...ROUTER, peerIP: "192.0.2.253" })];
  for (const id of [1, 2])
    for (const [edit, problem, secret] of cases) {
      const [before, edited] = [Object.values(good).flat(), Object.values({ ...good, ...edit }).flat()];
      const first = renderFor(id, edited, secret, renderFor(id, before));
      const second = renderFor(id, [...edited, ...additions], secret, first);
      assert.equal(second.text, renderFor(id, [...before, ...additions]).text);
      assert.equal(second.problems.length, 1);
      assert.match(second.problems.join(), new RegExp(`${problem.source}.*last working version`));
      assert.doesNotMatch(second.problems.join(), /hunter/);
    }
});

test("forgets a deleted BGPPeer with its filter and password, and one that moves to another node", () => {
  const spec = { ...ROUTER, filters: ["f"], password: PASSWORD };
  const base = [...PAIR, resource("BGPFilter", "f", {})];
  const before = renderFor(1, [...base, peer("r", spec)]);
  for (const updates of [base, [...base, peer("r", { ...spec, node: "n2" })]])
    assert.deepEqual(renderFor(1, updates, undefined, renderFor(1, updates, undefined, before)), renderFor(1, base));
});

test("leaves the mesh alone if a new resource is unusable, and starts none without its password", () => {
  const before = renderFor(1, PAIR);
  for (const added of [peer("p", { peerSelector: "all()", filters: ["f"] }), configuration({ asNumber: "x" })])
    assert.equal(renderFor(1, [...PAIR, added], undefined, before).text, before.text);
  assert.deepEqual(peersOf(1, [...PAIR, configuration({ nodeMeshPassword: MISSING }), peer("r", ROUTER)]), [
    "254 BGPPeer r",
  ]);
});

test("takes the BFD ports only if a session uses BFD", () => {
  const hasBfd = (metadata: object) =>
    renderFor(1, [...PAIR, resource("BGPPeer", "r", ROUTER, metadata)]).text?.includes("protocol bfd");
  assert.deepEqual([hasBfd({}), hasBfd(BFD)], [false, true]);
});

test("waits for a router after a restart as long as the router waits for the node", () => {
  const waitOf = (...peers: Update[]) => renderFor(1, [...PAIR, ...peers]).text?.match(/restart wait (\d+)/)?.[1];
  assert.deepEqual(
    [waitOf(), waitOf(peer("r", ROUTER)), waitOf(peer("r", { ...ROUTER, maxRestartTime: "5m" }))],
    ["10", "120", "300"],
  );
});

test("gives a node without an IPv4 address a unicast router ID", () => {
  for (let id = 1; id <= 60; id++) {
    const first = Number(renderFor(id, [node(id, { ipv4Address: "" })]).text?.match(/router id (\d+)/)?.[1]);
    assert(first > 0 && first < 224 && first !== 127, `n${id}: ${first}`);
  }
});

test("renders nothing from an invalid critical setting, except for other nodes", () => {
  assert.equal(renderFor(1, [...PAIR, configuration({ nodeMeshPassword: "x" })]).text, undefined);
  assert.deepEqual(peersOf(1, [...PAIR, configuration({ listenPort: "x" }, "node.n2")]), ["2 mesh"]);
});

test("keeps a router's session if a Node claims its address", () => {
  const updates = [node(1), node(254), peer("a", { peerSelector: "all()" }), peer("r", { ...ROUTER, node: "n1" })];
  assert.deepEqual(peersOf(1, updates), ["254 BGPPeer r"]);
});

test("keeps the options of an iBGP router's session if a Node claims its address", () => {
  const updates = [node(1), NO_MESH, peer("r", { ...ROUTER, asNumber: 64_512 })];
  const optionsOf = (all: Update[]) => must(renderFor(1, all).text?.match(/peer_192_0_2_254.*?ipv4/s), "a session")[0];
  assert.equal(optionsOf([...updates, node(254)]), optionsOf(updates));
});

test("reports a BGPPeer that takes a session from the mesh without its password", () => {
  const mesh = [...PAIR, configuration({ nodeMeshPassword: PASSWORD })];
  const problemsOf = (spec: object) => renderFor(1, [...mesh, peer("p", { peerSelector: "all()", ...spec })]).problems;
  assert.match(problemsOf({}).join(), /BGPConfiguration default: .*password.*BGPPeer p/);
  assert.deepEqual(problemsOf({ password: PASSWORD }), []);
});

test("advertises no Service from an excluded node", () => {
  const excluded = node(2, {}, { "node.kubernetes.io/exclude-from-external-load-balancers": "true" });
  const { text = "" } = renderFor(2, EVERYTHING.with(1, excluded));
  assert.deepEqual(text.match(/\S+(?= blackhole)/g), ["10.65.2.0/24", "fd65:2::/64"]);
});

test("BIRD parses random configurations, and no string is injected", () => {
  const choices = new Choices(testRandom);
  const strings = [
    '"; INJECTED',
    "1:2\nINJECTED",
    "",
    "0.0.0.0",
    "::",
    "0.0.0.0/0",
    "::/0",
    "10.65.2.9/8",
    "192.0.2.2",
    "::ffff:1.2.3.4",
    "::ffff:1.2.3.4/120",
    "fe80::1",
    "65536:1",
    "01:02",
    "0",
    "1ms",
    "9h",
    "None",
    "NodeIP",
    "Debug",
    "Keep",
    "In",
    "NotEqual",
    "all()",
  ];
  const numbers = [-1, 0, 1, 1.5, 32, 255, 64_600, 2 ** 32 - 1, 2 ** 32];
  const mutate = (value: unknown): unknown => {
    if (choices.chance(0.02)) return choices.pick([undefined, null, true, [], {}, [null], 1, strings[0]]);
    if (Array.isArray(value)) return value.map(mutate);
    if (typeof value === "object" && value !== null)
      return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, mutate(field)]));
    return choices.chance(0.04) ? choices.pick<unknown>(typeof value === "number" ? numbers : strings) : value;
  };
  const texts = new Set<string>();
  for (let run = 0; run < 300; run++) {
    const updates = EVERYTHING.map((update) => {
      if (update.key.type !== "Resource" || choices.chance(0.4)) return update;
      const { spec, status, ...rest } = update.value as { spec: unknown; status: unknown };
      const metadata = { name: update.key.name, ...BFD };
      const value = { ...rest, ...(choices.chance(0.2) && { metadata }), spec: mutate(spec), status: mutate(status) };
      // Typha streams no blocking error.
      return validateResource(value).some(isBlocking) ? update : kv(update.key, value);
    });
    const { text, problems } = renderFor(choices.pick([1, 1, 2, 3]), updates);
    if (text === undefined) assert.notDeepEqual(problems, []);
    else texts.add(text);
  }
  assert(texts.size > 50);
  for (const text of texts) assert.doesNotMatch(parsed(text), /INJECTED|undefined|NaN|null/);
});

test("stays within 300 bytes per node for a reflector's client among 5,000 dual-stack nodes", () => {
  const nodes = Array.from({ length: 5000 }, (_, id) => {
    const bytes = `${id >> 8}.${id & 255}`;
    const bgp = { ipv4Address: `172.16.${bytes}/24`, ...(id === 1 && REFLECTOR) };
    return node(id, bgp, { id: String(id) }, [`10.${bytes}.0/24`, `fd65:${id}::/64`]);
  });
  const { text } = renderFor(2, [...nodes, NO_MESH, peer("reflectors", { peerSelector: "id == '1'" })]);
  assert(parsed(text).length < 5000 * 300);
});
