import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { setOrDelete } from "@bulrush/base";
import {
  applyDefaults,
  derivedVtepMac,
  hasContestedAddresses,
  hasDisputedAddresses,
  isPendingEndpoint,
  type NodeResource,
  type Resource,
  type Update,
  type WorkloadEndpoint,
} from "@bulrush/model";
import fc from "fast-check";
import { formatProblem } from "../item/problem.ts";
import { convertResources } from "../store/convert-resources.ts";
import { AddressOwnership, withOwnedAddresses } from "./address-ownership.ts";

const createdOn = (day: number | undefined) =>
  day === undefined ? {} : { creationTimestamp: `2026-01-0${day}T00:00:00Z` };

interface NodeOptions {
  readonly addresses?: readonly string[];
  readonly cidr?: string | undefined;
  readonly day?: number | undefined;
  /** Annotations, without the prefix projectcalico.org/. */
  readonly set?: Readonly<Record<string, string>>;
  readonly taint?: string | undefined;
  /** The status of the Ready condition. */
  readonly ready?: string;
}

function node(name: string, { addresses = [], cidr, day, set = {}, taint, ready = "True" }: NodeOptions): Resource {
  const annotations = Object.fromEntries(
    Object.entries(set).map(([key, value]) => [`projectcalico.org/${key}`, value]),
  );
  return {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name, annotations, ...createdOn(day) },
    spec: { podCIDRs: cidr === undefined ? [] : [cidr], taints: taint === undefined ? [] : [{ key: taint }] },
    status: {
      addresses: addresses.map((address) => ({ type: "InternalIP", address })),
      conditions: [
        { type: "MemoryPressure", status: "Unknown" },
        { type: "Ready", status: ready },
      ],
    },
  };
}

interface PodOptions {
  readonly ips?: readonly string[];
  readonly annotations?: Readonly<Record<string, string>>;
  readonly labels?: Readonly<Record<string, string>>;
  readonly day?: number | undefined;
  readonly phase?: string;
  readonly isTerminating?: boolean;
}

function pod(name: string, nodeName: string, options: PodOptions): Resource {
  const { ips = [], annotations = {}, labels = {}, day, phase = "Running", isTerminating } = options;
  const deletion = isTerminating ? { deletionTimestamp: "2026-02-01T00:00:00Z" } : {};
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace: "shop", annotations, labels, ...createdOn(day), ...deletion },
    spec: { nodeName, containers: [{ name: "main" }] },
    status: { phase, podIPs: ips.map((ip) => ({ ip })) },
  };
}

function calico(kind: string, name: string, spec: object, day?: number): Resource {
  return { apiVersion: "crd.projectcalico.org/v1", kind, metadata: { name, ...createdOn(day) }, spec };
}

/** A block whose second address is lent to `borrower`, if given. */
function block(cidr: string, owner: string, day?: number, borrower?: string): Resource {
  const allocations = borrower ? [null, 0] : [];
  const attributes = borrower ? [{ secondary: { node: borrower } }] : [];
  const spec = { cidr, affinity: `host:${owner}`, allocations, unallocated: [], attributes };
  return calico("IPAMBlock", cidr.replaceAll(/[./:]+/g, "-"), spec, day);
}

const POOL = calico("IPPool", "pool", { cidr: "10.0.0.0/16", vxlanMode: "Always" });
const UNREACHABLE = "node.kubernetes.io/unreachable";
const EARLY = "bulrush.io/pod-ips";
const ANNOTATED = "cni.projectcalico.org/podIP";

function updatesOf(resources: readonly Resource[], usePodCIDR = false): readonly Update[] {
  const { updates, problems } = convertResources(resources.map(applyDefaults), { usePodCIDR });
  assert.deepEqual(problems.filter(({ severity }) => severity === "error").map(formatProblem), []);
  return updates;
}

function decide(resources: readonly Resource[], usePodCIDR = false) {
  const { updates, problems } = withOwnedAddresses(updatesOf(resources, usePodCIDR));
  const find = (matches: (key: Update["key"]) => boolean) => updates.find(({ key }) => matches(key));
  const endpoint = (name: string) => find((key) => key.type === "WorkloadEndpoint" && key.workload === `shop/${name}`);
  return {
    updates,
    conflicts: problems.map((problem) => `${problem.severity}: ${formatProblem(problem)}`),
    endpoint: (name: string) => endpoint(name)?.value as WorkloadEndpoint,
    /** The pods that have an address. */
    owners: updates.flatMap((update) =>
      update.key.type === "WorkloadEndpoint" && !isPendingEndpoint(update) ? update.key.workload.slice(5) : [],
    ),
    node: (name: string) => find((key) => key.type === "Resource" && key.name === name)?.value as NodeResource,
    /** Whether any field of the node's keys, other than the raw annotations, has this text. */
    mentions: (name: string, text: string) =>
      updates
        .filter(({ key }) => ("hostname" in key ? key.hostname : "name" in key && key.name) === name)
        .some(({ value }) => JSON.stringify(value, (field, each) => (field === "metadata" ? 0 : each)).includes(text)),
  };
}

const A = node("a", {
  addresses: ["192.0.2.1"],
  cidr: "10.0.1.0/24",
  day: 2,
  set: { IPv4VXLANTunnelAddr: "10.0.1.0" },
});
const WEB = pod("web", "a", { ips: ["10.0.1.5"], day: 2 });
const B = [node("b", { addresses: ["192.0.2.2"], cidr: "10.0.2.0/24" }), pod("db", "b", { ips: ["10.0.2.5"] })];
/** The attacker is older than its victim, so that age cannot be what protects the victim. */
const attacker = (options: NodeOptions = {}): Resource =>
  node("x", { addresses: ["192.0.2.9"], cidr: "10.0.9.0/24", day: 1, ...options });

for (const [network, resources, usePodCIDR] of [
  ["pod CIDRs as blocks", [A, WEB, ...B], true],
  ["pod CIDRs of another overlay", [A, WEB, ...B], false],
  ["Calico IPAM", [A, WEB, ...B, POOL, block("10.0.1.0/26", "a", 2)], false],
] as const) {
  const paths = new Set(updatesOf(resources, usePodCIDR).map(({ path }) => path));
  const victimsKeys = ({ updates }: ReturnType<typeof decide>) => updates.filter(({ path }) => paths.has(path));
  const undisturbed = victimsKeys(decide(resources, usePodCIDR));

  test(`a node's claims change nothing for the owner, with ${network}`, () => {
    for (const address of ["10.0.1.5", "10.0.1.0", "10.0.1.9", "192.0.2.1"]) {
      const fields = ["IPv4VXLANTunnelAddr", "IPv4WireguardInterfaceAddr", "IPv4Address"];
      const attacks = [
        ...fields.map((field) => [attacker({ set: { [field]: address } })]),
        [attacker(), pod("evil", "x", { ips: [address], day: 1 })],
        ...[EARLY, ANNOTATED].map((key) => [attacker(), pod("evil", "x", { annotations: { [key]: address }, day: 1 })]),
      ];
      for (const attack of attacks) {
        const result = decide([...resources, ...attack], usePodCIDR);
        assert.deepEqual(victimsKeys(result), undisturbed);
        assert.equal(result.mentions("x", `"${address}`), false, JSON.stringify(attack));
        assert.equal(result.conflicts.length, 1, JSON.stringify(attack));
        assert.match(result.conflicts[0] ?? "", new RegExp(`^error: (Node x|Pod shop/evil): .* ${address} `));
      }
    }
  });

  test(`a block that a node creates outside the pools takes no address, with ${network}`, () => {
    for (const address of ["10.0.1.5", "192.0.2.1"]) {
      const all = [...resources, attacker({ set: { IPv4VXLANTunnelAddr: address } }), block(`${address}/32`, "x", 3)];
      const result = decide(all, usePodCIDR);
      assert.deepEqual(victimsKeys(result), undisturbed);
      assert.equal(result.mentions("x", address), false);
    }
  });

  test(`a node's status takes no address that a pod or tunnel uses, with ${network}`, () => {
    for (const address of ["10.0.1.5", "10.0.1.0"]) {
      const all = [...resources, attacker({ addresses: [address] })];
      const result = decide(all, usePodCIDR);
      assert.deepEqual(victimsKeys(result), undisturbed);
      assert.equal(result.mentions("x", address), false);
    }
  });
}

test("names the object, the address and the owner", () => {
  assert.deepEqual(decide([A, WEB, attacker({ set: { IPv4VXLANTunnelAddr: "10.0.1.5" } })]).conflicts, [
    "error: Node x: Tunnel address 10.0.1.5 is allocated to node a; it is ignored",
  ]);
});

test("accepts a tunnel address only from the node's allocation, or from a pool without blocks", () => {
  const accepts = (address: string, ...others: Resource[]): boolean =>
    decide([attacker({ cidr: undefined, set: { IPv4VXLANTunnelAddr: address } }), ...others]).mentions("x", address);
  assert.equal(accepts("203.0.113.7", POOL), false);
  assert.equal(accepts("10.0.7.1", POOL), true);
  assert.equal(accepts("10.0.7.1", POOL, block("10.0.1.0/26", "a")), false);
  assert.equal(accepts("10.0.7.1", POOL, block("10.0.7.0/26", "x")), true);
  assert.equal(accepts("10.0.7.1", POOL, block("10.0.7.0/26", "a", 1, "x")), true);
  assert.equal(accepts("10.0.7.2", POOL, block("10.0.7.0/26", "a", 1, "x")), false);
});

test("leaves alone the pods of CNI plugins that ignore pod CIDRs", () => {
  const b = node("b", { addresses: ["192.0.2.2", "192.0.2.20"], cidr: "10.0.2.0/24" });
  const calicoIpam = [POOL, block("10.0.2.64/26", "a"), pod("one", "a", { ips: ["10.0.2.70"] })];
  const awsVpc = [pod("one", "a", { ips: ["192.0.2.10"] }), pod("two", "b", { ips: ["192.0.2.20"] })];
  const ownRanges = [pod("one", "a", { ips: ["10.0.2.7"] }), pod("two", "b", { ips: ["10.0.1.7"] })];
  const leftoverBlock = [POOL, block("10.0.1.0/26", "b"), pod("one", "a", { ips: ["10.0.1.7"] })];
  for (const resources of [[...calicoIpam, pod("two", "b", { ips: ["10.0.2.5"] })], awsVpc, ownRanges, leftoverBlock]) {
    const { owners, conflicts } = decide([node("a", { cidr: "10.0.1.0/24" }), b, ...resources]);
    assert.deepEqual([owners.length, conflicts], [resources.filter(({ kind }) => kind === "Pod").length, []]);
  }
});

test("a pod CIDR that a node gives itself has no effect on a cluster that uses none", () => {
  const pods = ["a", "b", "x"].map((name, i) => pod(name, name, { ips: [`10.0.9.${i + 5}`] }));
  assert.deepEqual(decide([node("a", {}), node("b", {}), attacker(), ...pods]).owners, ["a", "b", "x"]);
});

test("without an allocation, a live pod outranks a terminating or finished one, and then the older pod wins", () => {
  const contest = (a: PodOptions, b: PodOptions, nodeOfB = "b") =>
    decide([pod("a", "a", { ips: ["10.5.0.1"], ...a }), pod("b", nodeOfB, { ips: ["10.5.0.1"], ...b })]);
  for (const gone of [{ isTerminating: true }, { phase: "Succeeded" }]) {
    const { owners, conflicts } = contest({ day: 1, ...gone }, { day: 2 });
    assert.deepEqual([owners, conflicts], [["b"], []]);
  }
  const byAge = contest({ day: 2 }, { day: 1 });
  assert.deepEqual([byAge.owners, hasDisputedAddresses(byAge.endpoint("a"))], [["b"], true]);
  assert.deepEqual(byAge.conflicts, ["error: Pod shop/a: Address 10.5.0.1 belongs to Pod shop/b; the pod is blocked"]);
  const tie = contest({ day: 1 }, { day: 1 });
  assert.deepEqual([tie.owners, tie.conflicts.length], [[], 2]);
  const reboot = contest({ day: 2 }, { day: 1 }, "a");
  assert.deepEqual([reboot.owners, hasDisputedAddresses(reboot.endpoint("a"))], [[], false]);
  const labels = { "vm.kubevirt.io/name": "db" };
  assert.deepEqual(contest({ labels }, { labels }).owners, [], "a label does not let pods share an address");
});

test("a live pod takes an unallocated address from a missing or unreachable node and its pods", () => {
  const gone = pod("gone", "b", { ips: ["10.5.0.21"], day: 1 });
  const heirs = ["20", "21"].map((last) => pod(`heir-${last}`, "a", { ips: [`10.5.0.${last}`], day: 2 }));
  const b = (options: NodeOptions): Resource => node("b", { addresses: ["10.5.0.20"], ...options });
  for (const dead of [[b({ taint: UNREACHABLE })], [b({ ready: "Unknown" })], []]) {
    const partitioned = [node("a", {}), gone, ...dead];
    assert.deepEqual(decide(partitioned).updates, updatesOf(partitioned), "without a rival, nothing changes");
    const { owners, mentions, conflicts } = decide([...partitioned, ...heirs]);
    assert.deepEqual([owners, mentions("b", "10.5.0.2")], [["heir-20", "heir-21"], false]);
    assert.equal(
      conflicts.at(-1),
      "warning: Pod shop/gone: Address 10.5.0.21 belongs to Pod shop/heir-21, because node b is missing or unreachable; the pod is blocked",
    );
  }
  const notReady = b({ taint: "node.kubernetes.io/not-ready", ready: "False" });
  assert.deepEqual(decide([node("a", {}), notReady, gone, ...heirs]).owners, ["gone"]);
  assert.deepEqual(decide([gone, ...heirs]).owners, ["heir-20", "gone"], "without any Node, age decides");
});

test("no pod takes an unreachable node's allocated addresses, or the address that leads to them", () => {
  for (const allocation of [{ cidr: "10.0.1.0/24" }, {}]) {
    const victim = node("a", { addresses: ["192.0.2.1"], taint: UNREACHABLE, ...allocation });
    const blocks = "cidr" in allocation ? [] : [POOL, block("10.0.1.0/26", "a")];
    for (const address of ["10.0.1.5", "192.0.2.1"]) {
      const { owners, mentions } = decide([victim, WEB, ...blocks, attacker(), pod("evil", "x", { ips: [address] })]);
      assert.deepEqual([owners, mentions("a", "192.0.2.1")], [["web"], true], address);
    }
  }
});

test("a node's heartbeat passes on no other key", () => {
  const ownership = new AddressOwnership();
  const dead = node("b", { taint: UNREACHABLE });
  ownership.filter(
    updatesOf([A, dead, pod("new", "a", { ips: ["10.5.0.1"] }), pod("old", "b", { ips: ["10.5.0.1"] })]),
  );
  const [heartbeats, changes] = [updatesOf([A, dead]), ownership.conflictChanges];
  assert.deepEqual([ownership.filter(heartbeats).length, ownership.conflictChanges], [heartbeats.length, changes]);
});

test("an annotation never displaces a status, a declared endpoint or another annotation", () => {
  const ghost = pod("ghost", "x", { annotations: { [ANNOTATED]: "FD00:0::1" }, day: 1 });
  assert.deepEqual(decide([ghost]).owners, ["ghost"]);
  for (const holder of [
    pod("db", "a", { ips: ["fd00::1"], isTerminating: true }),
    pod("db", "a", { annotations: { [ANNOTATED]: "fd00::1" } }),
    node("a", { addresses: ["fd00::1"] }),
    calico("HostEndpoint", "eth0", { node: "a", expectedIPs: ["fd00::1"] }),
  ])
    assert.equal(decide([ghost, holder]).owners.includes("ghost"), false);
});

test("an early address counts only inside its node's pod CIDRs, and waits quietly for the previous pod", () => {
  const early = (address: string): Resource => pod("new", "a", { annotations: { [EARLY]: address } });
  assert.deepEqual(decide([A, early("10.0.1.5")]).owners, ["new"]);
  assert.deepEqual(decide([A, early("10.5.0.1")]).owners, []);
  const reused = decide([A, WEB, early("10.0.1.5")]);
  assert.deepEqual([reused.owners, reused.conflicts], [["web"], []]);
});

const STARTING = pod("new", "a", { annotations: { [EARLY]: "10.5.0.1" }, day: 1 });

test("an unallocated early address counts if its node has no pod CIDRs, or the cluster ignores them", () => {
  for (const cluster of [
    [node("a", {})],
    [node("a", {}), ...B],
    [node("a", { cidr: "10.0.1.0/24" }), pod("web", "a", { ips: ["10.5.0.2"] })],
    // A cloud provider lists the addresses that the node has reserved for pods.
    [node("a", { addresses: ["192.0.2.1", "10.5.0.1"] })],
  ]) {
    const { conflicts, owners } = decide([...cluster, STARTING]);
    assert.deepEqual([owners.includes("new"), conflicts], [true, []], JSON.stringify(cluster));
  }
  const { conflicts, endpoint, owners } = decide([A, WEB, STARTING]);
  assert.deepEqual([owners, hasContestedAddresses(endpoint("new"))], [["web"], false]);
  assert.deepEqual(conflicts, [
    "warning: Pod shop/new: Early address 10.5.0.1 is outside the node's pod CIDRs; it is ignored",
  ]);
});

test("an early address displaces no owner on a node without pod CIDRs, and marks its pod as contested", () => {
  const a = node("a", {});
  for (const cluster of [
    [a, node("b", {}), pod("old", "b", { ips: ["10.5.0.1"], day: 2 })],
    [a, node("b", {}), pod("old", "b", { ips: ["10.5.0.1"], isTerminating: true })],
    [a, node("b", {}), pod("old", "b", { annotations: { "vpc.amazonaws.com/pod-ips": "10.5.0.1" } })],
    [a, node("b", { taint: UNREACHABLE }), pod("old", "b", { ips: ["10.5.0.1"] })],
    [a, node("b", { addresses: ["10.5.0.1"] })],
    [a, node("b", { addresses: ["192.0.2.2", "10.5.0.1"] })],
    [a, node("b", { cidr: "10.5.0.0/24" })],
    [a, calico("HostEndpoint", "eth0", { node: "b", expectedIPs: ["10.5.0.1"] })],
    [node("a", { addresses: ["10.5.0.1"] })],
  ]) {
    const { endpoint, owners, updates } = decide([...cluster, STARTING]);
    const title = JSON.stringify(cluster);
    const others = updates.filter(({ value }) => value !== endpoint("new"));
    assert.deepEqual(others, decide(cluster).updates, title);
    assert.deepEqual([owners.includes("new"), hasContestedAddresses(endpoint("new"))], [false, true], title);
  }
});

test("a pod that loses one address loses all", () => {
  assert.deepEqual(decide([A, pod("dual", "b", { ips: ["192.0.2.1", "fd00::1"] })]).endpoint("dual").ipv6_nets, []);
});

test("a node keeps an address that another node also reports, or that only a range covers", () => {
  const shared = decide([A, attacker({ addresses: ["192.0.2.1"] })]);
  assert.deepEqual([shared.mentions("a", "192.0.2.1"), shared.mentions("x", "192.0.2.1")], [true, true]);
  assert.equal(shared.conflicts[0], "warning: Node a: Address 192.0.2.1 is also claimed by Node x");
  const covered = decide([A, calico("IPPool", "nodes", { cidr: "192.0.2.0/24" }), block("192.0.2.0/26", "x")]);
  assert.equal(covered.mentions("a", "192.0.2.1"), true);
  assert.deepEqual(covered.conflicts, ["warning: Node a: Address 192.0.2.1 is allocated to node x"]);
});

test("a range that covers the nodes' subnet takes no node's address, even by using it", () => {
  const b = node("b", { addresses: ["198.51.100.2"], set: { IPv4Address: "192.0.2.2/24" } });
  const nodesPool = calico("IPPool", "nodes", { cidr: "192.0.2.0/24", disabled: true });
  for (const address of ["192.0.2.1", "192.0.2.2"])
    for (const attack of [
      [attacker({ cidr: "192.0.2.0/30" }), pod("evil", "x", { ips: [address] })],
      [attacker({ set: { IPv4VXLANTunnelAddr: address } }), nodesPool, block("192.0.2.0/30", "x")],
    ]) {
      const { mentions, owners } = decide([A, WEB, b, ...attack], true);
      assert.deepEqual([mentions("a", "192.0.2.1"), mentions("b", "192.0.2.2"), owners], [true, true, ["web"]]);
      assert.equal(mentions("x", `"${address}"`), false);
    }
});

test("a node's further addresses block no pod, and may be shared", () => {
  const x = attacker({ addresses: ["192.0.2.9", "192.0.2.10", "203.0.113.1"], cidr: undefined });
  const a = node("a", { addresses: ["192.0.2.1", "203.0.113.1"] });
  const { owners, conflicts } = decide([a, x, pod("web", "a", { ips: ["192.0.2.10"] })]);
  assert.deepEqual(owners, ["web"]);
  assert.deepEqual(conflicts, ["error: Node x: Address 192.0.2.10 belongs to Pod shop/web; it is ignored"]);
});

test("ignores a node address that is not unicast", () => {
  for (const address of ["224.0.0.1", "255.255.255.255", "ff02::1"])
    assert.deepEqual(decide([attacker({ addresses: [address] })]).conflicts, [
      `error: Node x: Address ${address} is not a unicast address; it is ignored`,
    ]);
});

test("while as many nodes ignore their pod CIDRs as use them, a pod loses only a contested address", () => {
  const cluster = [A, WEB, attacker()];
  assert.deepEqual(decide([...cluster, pod("other", "x", { ips: ["10.0.1.6"] })]).owners, ["web", "other"]);
  assert.deepEqual(decide([...cluster, pod("other", "x", { ips: ["10.0.1.5"], day: 1 })]).owners, ["web"]);
});

test("never passes on the claim of a crowd of pods to one address", () => {
  const crowd = Array.from({ length: 200 }, (_, i) => pod(`p${i}`, "a", { annotations: { [ANNOTATED]: "10.0.1.5" } }));
  const ownership = new AddressOwnership();
  ownership.filter(updatesOf([A, WEB]));
  const out = ownership.filter(updatesOf(crowd)).filter(({ key }) => key.type === "WorkloadEndpoint");
  assert.deepEqual([out.length, out.every(isPendingEndpoint)], [200, true]);
});

test("a newer range that overlaps an older one is ignored, and does not affect later ranges", () => {
  const blocksOf = ({ updates }: ReturnType<typeof decide>) =>
    updates.flatMap(({ key, value }) => (key.type === "Block" ? `${key.cidr} ${Object(value).affinity}` : []));
  const later = node("b", { cidr: "10.0.2.0/24", day: 4 });
  for (const cidr of ["10.0.1.0/24", "10.0.1.4/30", "10.0.0.0/8"]) {
    const result = decide([A, later, node("0", { cidr, day: 3 })], true);
    assert.deepEqual(blocksOf(result), ["10.0.1.0/24 host:a", "10.0.2.0/24 host:b"]);
    assert.deepEqual(result.node("0").status?.podCIDRs, []);
  }
});

test("of overlapping ranges of the same age, those of the first node by name win, and do not exclude each other", () => {
  const blocks = [block("10.0.0.0/23", "n10", 1), block("10.0.1.0/26", "n1", 1), block("10.0.1.0/24", "n1", 1)];
  for (const ordered of [blocks, blocks.toReversed()]) {
    const kept = decide(ordered).updates.flatMap(({ key }) => (key.type === "Block" ? key.cidr : []));
    assert.deepEqual(kept.sort(), ["10.0.1.0/24", "10.0.1.0/26"]);
  }
});

test("a node cannot take another node's VXLAN MAC address or an older node's WireGuard key", () => {
  for (const mac of [derivedVtepMac("a", 4).toUpperCase(), "00:00:00:00:00:00", "ff:ff:ff:ff:ff:ff"])
    assert.equal(decide([A, attacker({ set: { VXLANTunnelMACAddr: mac } })]).mentions("x", mac), false);
  const set = { WireguardPublicKey: `${"A".repeat(43)}=` };
  const result = decide([node("a", { set, day: 1 }), node("x", { set, day: 2 })]);
  assert.deepEqual([result.mentions("a", "AAAA"), result.mentions("x", "AAAA")], [true, false]);
});

test("two nodes never keep the same WireGuard key or VXLAN MAC address, which the dataplane relies on", () => {
  const [key, mac] = [`${"B".repeat(42)}A=`, "66:00:00:00:00:0a"];
  for (const [set, text] of [
    [{ WireguardPublicKey: key }, key],
    [{ WireguardPublicKeyV6: key }, key],
    [{ VXLANTunnelMACAddr: mac }, mac],
    [{ VXLANTunnelMACAddrV6: mac }, mac],
  ] as const) {
    assert.ok(decide([node("a", { set })]).mentions("a", text));
    for (const age of [{}, { day: 1 }, { day: 2 }]) {
      const result = decide([node("a", { set, day: 1 }), node("x", { set, ...age })]);
      assert.equal(result.mentions("x", text), false, JSON.stringify([set, age]));
    }
  }
});

test("a node's annotation does not have the rank of its status, even if the status lacks that IP family", () => {
  const web = pod("web", "a", { ips: ["fd00::5"] });
  assert.deepEqual(decide([web, attacker({ set: { IPv6Address: "fd00::5" } })]).owners, ["web"]);
  assert.deepEqual(decide([web, attacker({ addresses: ["fd00::5"] })]).owners, []);
  const standalone = {
    ...calico("Node", "x", { bgp: { ipv6Address: "fd00::5/64" } }),
    apiVersion: "projectcalico.org/v3",
  };
  assert.deepEqual(decide([web, standalone]).owners, [], "without a status, the BGP address is primary");
  assert.equal(decide([web, attacker({ set: { IPv6Address: "fd00::5" } })]).node("x").spec?.bgp, undefined);
});

test("a node may list its own pod's address, but keeps it only while that pod does", () => {
  const x = attacker({ addresses: ["10.5.0.1"], cidr: undefined });
  for (const isTerminating of [false, true]) {
    const own = pod("own", "x", { ips: ["10.5.0.1"], day: 2, isTerminating });
    const alone = decide([x, own]);
    assert.deepEqual([alone.owners, alone.mentions("x", '"address":"10.5.0.1"'), alone.conflicts], [["own"], true, []]);
    const contested = decide([x, own, node("a", {}), pod("older", "a", { ips: ["10.5.0.1"], day: 1 })]);
    assert.deepEqual([contested.owners, contested.mentions("x", "10.5.0.1")], [["older"], false]);
  }
});

test("a pod CIDR gives a node no tunnel address inside another node's block", () => {
  const x = attacker({ set: { IPv4VXLANTunnelAddr: "10.0.9.1" } });
  const keeps = (cidr: string): boolean => decide([x, POOL, block(cidr, "a")]).mentions("x", '"ipv4VXLANTunnelAddr"');
  assert.deepEqual(["10.0.9.0/26", "10.0.9.64/26"].map(keeps), [false, true]);
});

test("the nodes' subnet is a /24 or /64 with two nodes, by their status or annotation", () => {
  for (const [address, cidr, sameSubnet, nextSubnet] of [
    ["198.51.100.1", "198.51.100.0/30", "198.51.100.255", "198.51.101.0"],
    ["2001:db8::1", "2001:db8::/126", "2001:db8::ffff:0:0:1", "2001:db8:0:1::1"],
  ] as const) {
    const attack = [node("a", { addresses: [address] }), attacker({ cidr }), pod("evil", "x", { ips: [address] })];
    const owners = (options: NodeOptions) => decide([...attack, node("b", options)]).owners;
    const set = { [address.includes(":") ? "IPv6Address" : "IPv4Address"]: sameSubnet };
    const neighbors = [{ addresses: [sameSubnet] }, { set }, { addresses: [nextSubnet] }];
    assert.deepEqual(neighbors.map(owners), [[], [], ["evil"]], address);
  }
});

test("a tenant's conflicts do not push a node's conflict out of a bounded report", () => {
  const pods = ["p1", "p2", "p3"].map((name) => pod(name, "a", { ips: ["10.5.0.1"] }));
  const ownership = new AddressOwnership();
  ownership.filter(updatesOf([...pods, attacker({ set: { IPv4VXLANTunnelAddr: "10.5.0.2" } })]).toReversed());
  assert.deepEqual(ownership.conflicts(2).map(formatProblem), [
    "Node x: Tunnel address 10.5.0.2 is outside the node's pod CIDRs and IPAM allocations; it is ignored",
    "Pod shop/p1: Address 10.5.0.1 is also claimed by Pod shop/p2; the pod is blocked",
  ]);
});

test("an endpoint that is not a pod keeps its address, even one that is allocated to another node", () => {
  const spec = {
    node: "b",
    orchestrator: "bare",
    workload: "vm",
    endpoint: "eth0",
    interfaceName: "cali1",
    ipNetworks: ["10.0.1.5/32"],
  };
  const metadata = { name: "b-bare-vm-eth0", namespace: "shop" };
  const { updates } = decide([
    A,
    WEB,
    { apiVersion: "projectcalico.org/v3", kind: "WorkloadEndpoint", metadata, spec },
  ]);
  const nets = updates.flatMap(({ value }) => (value as WorkloadEndpoint).ipv4_nets ?? []);
  assert.deepEqual(nets, ["10.0.1.5/32", "10.0.1.5/32"]);
});

test("a dual-stack pod that loses one address to another node is marked as disputed", () => {
  const { endpoint } = decide([A, pod("dual", "b", { ips: ["192.0.2.1", "fd00::1"] })]);
  assert.equal(hasDisputedAddresses(endpoint("dual")), true);
});

const someNode = fc.constantFrom("a", "b", "c");
const someTaint = fc.constantFrom(undefined, UNREACHABLE);
const someDay = fc.constantFrom(undefined, 1, 2);
const someAddress = fc.constantFrom("10.0.1.0", "10.0.1.1", "10.0.1.2", "10.0.2.1", "10.0.2.2", "192.0.2.1");
const someCidr = fc.constantFrom("10.0.1.0/24", "10.0.1.0/30", "10.0.2.0/24", "10.0.0.0/20");
const someResource = fc.oneof(
  fc.constant(POOL),
  fc.tuple(someCidr, someNode, someDay, fc.option(someNode, { nil: undefined })).map((args) => block(...args)),
  fc
    .tuple(someNode, someAddress, fc.option(someCidr, { nil: undefined }), someDay, someAddress, someAddress, someTaint)
    .map(([name, address, cidr, day, IPv4Address, IPv4VXLANTunnelAddr, taint]) =>
      node(name, { addresses: [address], cidr, day, taint, set: { IPv4Address, IPv4VXLANTunnelAddr } }),
    ),
  fc
    .tuple(fc.nat(3), someNode, someAddress, fc.constantFrom("", "", EARLY, ANNOTATED), someDay, fc.boolean())
    .map(([id, name, address, key, day, isTerminating]) =>
      pod(`p${id}`, name, { ...(key ? { annotations: { [key]: address } } : { ips: [address] }), day, isTerminating }),
    ),
);

test("the output depends only on the current objects, and no two pods ever have one address", () => {
  const idOf = ({ kind, metadata }: Resource): string => `${kind}/${metadata.name}`;
  const states = fc.array(fc.uniqueArray(someResource, { selector: idOf, maxLength: 12, size: "max" }), {
    maxLength: 4,
  });
  fc.assert(
    fc.property(states, fc.infiniteStream(fc.nat()), (history, random) => {
      const ownership = new AddressOwnership();
      const output = new Map<string, Update>();
      let previous: readonly Update[] = [];
      for (const resources of [...history, []]) {
        const next = updatesOf(resources);
        const deletions = previous
          .filter(({ path }) => !next.some((update) => update.path === path))
          .map((update) => ({ ...update, value: undefined }));
        const shuffled = [...deletions, ...next].map((update) => ({ update, order: Number(random.next().value) }));
        for (const { update } of shuffled.sort((a, b) => a.order - b.order))
          for (const out of ownership.filter([update])) {
            if (out.value === undefined) output.delete(out.path);
            else output.set(out.path, out);
            const nets = [...output.values()].flatMap(({ value }) => (value as WorkloadEndpoint).ipv4_nets ?? []);
            assert.equal(new Set(nets).size, nets.length, nets.join());
          }
        previous = next;
        const fresh = withOwnedAddresses(next);
        const values = (updates: Iterable<Update>) => new Map(Array.from(updates, ({ path, value }) => [path, value]));
        assert.deepEqual(values(output.values()), values(fresh.updates));
        assert.deepEqual(ownership.conflicts().map(formatProblem), fresh.problems.map(formatProblem));
      }
    }),
    { numRuns: 100 },
  );
});

test("an edit that changes any input of a decision takes effect at once, and so does its reversal", () => {
  const rival = pod("rival", "b", { ips: ["10.5.0.1"], day: 2 });
  const web = (options: PodOptions): Resource => pod("web", "a", { ips: ["10.5.0.1"], day: 1, ...options });
  const tunnel = attacker({ cidr: undefined, set: { IPv4VXLANTunnelAddr: "10.0.7.1" } });
  const dual = (address: string): Resource => web({ ips: [address, "fd00::1"] });
  for (const [name, common, before, after] of [
    ["one of two addresses", [rival], [dual("10.5.0.10")], [dual("10.5.0.1")]],
    ["the number of addresses", [pod("v6", "b", { ips: ["fd00::1"], day: 2 })], [web({})], [dual("10.5.0.1")]],
    ["the creation time", [rival], [web({})], [web({ day: 3 })]],
    ["the deletion time", [rival], [web({})], [web({ isTerminating: true })]],
    ["the labels of a blocked pod", [rival], [web({ day: 3 })], [web({ day: 3, labels: { a: "b" } })]],
    ["a taint", [rival, web({}), node("b", {})], [node("a", {})], [node("a", { taint: UNREACHABLE })]],
    ["the deletion of a Node", [rival, web({}), node("b", {})], [node("a", {})], []],
    [
      "the first block of an unreachable node",
      [rival, node("b", {}), node("a", { addresses: ["10.5.0.1"], taint: UNREACHABLE })],
      [],
      [block("10.0.1.0/26", "a")],
    ],
    ["the pod CIDRs of a starting pod's node", [STARTING], [node("a", {})], [A]],
    ["the previous owner of an early address", [STARTING, node("a", {})], [rival], []],
    ["the owner of an early address outside the pod CIDRs", [STARTING, A, WEB], [rival], []],
    ["a borrower", [tunnel, POOL], [block("10.0.7.0/26", "a", 1)], [block("10.0.7.0/26", "a", 1, "x")]],
    ["the first block of a pool", [tunnel, POOL], [], [block("10.0.1.0/26", "a")]],
    [
      "a block of its own",
      [tunnel, POOL, block("10.0.1.0/26", "a"), block("10.0.2.0/26", "a")],
      [],
      [block("10.0.7.0/26", "x")],
    ],
    [
      "a second node in the subnet",
      [node("a", { addresses: ["10.0.9.5"] }), attacker(), pod("evil", "x", { ips: ["10.0.9.5"] })],
      [],
      [node("b", { addresses: ["10.0.9.6"] })],
    ],
  ] as const) {
    const ownership = new AddressOwnership();
    const output = new Map<string, unknown>();
    let stored: readonly Update[] = [];
    for (const resources of [before, after, before]) {
      const next = updatesOf([...common, ...resources]);
      const deletions = stored.filter(({ path }) => !next.some((update) => update.path === path));
      const changes = next.filter((update) => !stored.some((old) => isDeepStrictEqual(old, update)));
      for (const { path, value } of ownership.filter([
        ...deletions.map((old) => ({ ...old, value: undefined })),
        ...changes,
      ]))
        setOrDelete(output, path, value);
      stored = next;
      const fresh = withOwnedAddresses(next);
      assert.deepEqual(output, new Map(fresh.updates.map(({ path, value }) => [path, value])), name);
      assert.deepEqual(ownership.conflicts(), fresh.problems, name);
    }
  }
});

test("a pool's addresses are ranked again when it is created or deleted, but not when it is rewritten", () => {
  // Ranking an address reads the allocations of its block.
  let reads = 0;
  const counting = (value: object): object =>
    new Proxy(value, {
      get(target, field): unknown {
        if (field === "allocations") reads++;
        return Reflect.get(target, field);
      },
    });
  const ownership = new AddressOwnership();
  ownership.filter(updatesOf([A, WEB]));
  ownership.filter(
    updatesOf([block("10.0.1.0/26", "a")])
      .filter(({ key }) => key.type === "Block")
      .map((each) => ({ ...each, value: counting(each.value as object) })),
  );
  const ranksAgain = (updates: readonly Update[]): boolean => {
    reads = 0;
    assert.deepEqual(ownership.filter(updates), updates);
    return reads > 0;
  };
  const created = updatesOf([POOL]).filter(({ key }) => key.type === "IPPool");
  const edited = updatesOf([calico("IPPool", "pool", { cidr: "10.0.0.0/16", natOutgoing: true })]);
  const deleted = created.map((update): Update => ({ ...update, type: "deleted", value: undefined }));
  assert.deepEqual([created, created, edited, deleted, deleted].map(ranksAgain), [true, false, false, true, false]);
});

test("a node with a refused claim gets another address only after its owner has released it", () => {
  const addresses = ["10.0.1.5", "10.0.1.6"];
  const claimant = node("x", { addresses: ["192.0.2.9", ...addresses, "224.0.0.1"] });
  const deleted = updatesOf([WEB]).map((update): Update => ({ ...update, type: "deleted", value: undefined }));
  const moved = updatesOf([pod("web", "a", { ips: ["10.0.1.6"], day: 2 })]);
  for (const change of [deleted, moved]) {
    const ownership = new AddressOwnership();
    const output = new Map(ownership.filter(updatesOf([claimant, WEB])).map((update) => [update.path, update]));
    const holdersOf = (address: string): string[] =>
      [...output.values()]
        .filter(({ value }) => JSON.stringify(value ?? "").includes(address))
        .map(({ key }) => key.type);
    assert.deepEqual(holdersOf("10.0.1.5"), ["WorkloadEndpoint"]);
    for (const update of ownership.filter(change)) {
      output.set(update.path, update);
      for (const address of addresses) assert.ok(holdersOf(address).length <= 1, `${address} has two owners`);
    }
    assert.deepEqual(holdersOf("10.0.1.5"), ["Resource"]);
  }
});

/** So many claims to one address that the rest of their batch is decided at its end. */
const CROWD = updatesOf(Array.from({ length: 100 }, (_, i) => pod(`crowd-${i}`, "x", { ips: ["10.6.0.1"] })));

test("no two pods have one address during a batch in which 100 pods claim another address", () => {
  const somePod = fc
    .tuple(fc.nat(3), fc.nat(4), fc.nat(4), someDay)
    .map(([id, v4, v6, day]) => pod(`p${id}`, `n${id}`, { ips: [`10.5.0.${v4 + 1}`, `fd00::${v6 + 1}`], day }));
  const podsAt = (...ips: string[]): Update[] =>
    ips.flatMap((ip, id) => updatesOf([pod(`p${id}`, `n${id}`, { ips: [ip] })]));
  const someWrites = fc.array(somePod, { minLength: 4 }).map((pods) => pods.flatMap((each) => updatesOf([each])));
  fc.assert(
    fc.property(someWrites, someWrites, (earlier, later) => {
      const ownership = new AddressOwnership();
      const output = new Map<string, Partial<WorkloadEndpoint>>();
      for (const { path, value } of [...ownership.filter(earlier), ...ownership.filter([...CROWD, ...later])]) {
        setOrDelete(output, path, value as WorkloadEndpoint | undefined);
        const nets = [...output.values()].flatMap(({ ipv4_nets = [], ipv6_nets = [] }) => [...ipv4_nets, ...ipv6_nets]);
        assert.equal(new Set(nets).size, nets.length, nets.join());
      }
      const oneByOne = new AddressOwnership();
      const expected = [...earlier, ...CROWD, ...later].flatMap((update) => oneByOne.filter([update]));
      assert.deepEqual(output, new Map(expected.map(({ path, value }) => [path, value])));
    }),
    { numRuns: 30, examples: [[podsAt("10.5.0.1", "10.5.0.2"), podsAt("10.5.0.2", "10.5.0.1")]] },
  );
});

test("a deferred batch changes a pod's address in one update if the old address has no new owner", () => {
  const webAt = (address: string): Update[] =>
    updatesOf([pod("web", "a", { ips: ["10.5.0.1", address] })]).filter(({ key }) => key.type === "WorkloadEndpoint");
  const ownership = new AddressOwnership();
  ownership.filter(webAt("fd00::1"));
  const moved = webAt("fd00::2");
  const output = ownership.filter([...CROWD, ...moved]).filter(({ path }) => path === moved[0]?.path);
  assert.deepEqual(output, moved);
});
