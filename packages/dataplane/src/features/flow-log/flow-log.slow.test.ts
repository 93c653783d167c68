import assert from "node:assert/strict";
import { test } from "node:test";
import { addCount } from "@bulrush/base";
import type { EventReader, ConntrackFlow } from "@bulrush/netlink";
import { NFT_ERROR_CODES, NftError } from "@bulrush/nftables";
import { describeOperation } from "@bulrush/nftables/testing";
import type { ToDataplane } from "@bulrush/proto";
import { BUCKET_MS } from "@bulrush/proto/flows";
import { FlowBatchReader, type ObservedFlow } from "../../api/flow-record.ts";
import { testConfig } from "../../testing/config.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { hostEndpoint, IN_SYNC, policy, policyId, rule, tier, workload } from "../../testing/messages.ts";
import type { FlowSockets } from "../../kernel/kernel.ts";
import { formatFlowPrefix } from "../policy/render/flow-prefix.ts";

const [POD, OTHER_POD, PEER, NODE] = ["10.65.0.7", "10.65.0.8", "10.65.1.2", "192.0.2.1"];
const [OPEN, CLOSED] = [policyId("knp/default/open"), policyId(`knp/default/${"closed".repeat(20)}`)];
const STATE: readonly ToDataplane[] = [
  { msg: "IPSetUpdate", id: "s", type: "NET", members: [] },
  policy(OPEN, [rule("allow", { src_ip_set_ids: ["s"] }), rule("allow")]),
  policy(CLOSED, []),
  workload("a", { ipv4_nets: [`${POD}/32`], tiers: [tier("default", [OPEN, CLOSED])] }),
  {
    ...workload("b", { ipv4_nets: [`${OTHER_POD}/32`] }),
    id: { orchestrator: "k8s", workload: "shop/b", endpoint: "eth0" },
  },
];

function tcp(source: string, destination: string, destinationPort: number, sourcePort = 40_000): ConntrackFlow {
  const original = { source, destination, sourcePort, destinationPort };
  const reply = { source: destination, destination: source, sourcePort: destinationPort, destinationPort: sourcePort };
  return { family: 4, protocol: 6, original, reply, status: 6, mark: 0, zone: 0 };
}

/** Returns a reader that passes its options to each queued function. */
function readerOf<T>(queue: ((options: T) => void)[], options: T): EventReader {
  return { read: (limit) => queue.splice(0, limit).map((deliver) => deliver(options)).length, close() {} };
}

async function start({ isLogTaken = (): boolean => false } = {}) {
  const host = new FakeHost();
  const events: ((options: Parameters<FlowSockets["openFlowEvents"]>[0]) => void)[] = [];
  const packets: ((options: Parameters<FlowSockets["openPacketLog"]>[0]) => void)[] = [];
  host.flowSockets = {
    *dumpFlows({ skipsClosed = false } = {}) {
      yield* host.flows.tracked.filter(({ tcp }) => !(skipsClosed && tcp?.isClosed));
    },
    openFlowEvents: (options) => readerOf(events, options),
    openPacketLog(options) {
      if (!options.groups.includes(1)) return readerOf([], options);
      if (isLogTaken()) throw new Error("EPERM");
      return readerOf(packets, options);
    },
  };
  host.routes.setLink(2, "eth0");
  host.routes.addAddress(2, `${NODE}/24`);
  host.routes.putRoute({ destination: "0.0.0.0/0", device: 2 });
  const dataplane = host.start({ FlowLogsLocalReporter: "Enabled" });
  await host.send(dataplane, ...STATE, IN_SYNC);
  const work = { decoded: 0, wholeFlows: 0 };
  const raise = (flow: ConntrackFlow, opened: 0 | 1, answered: 0 | 1): void => {
    const decode = () => {
      work.decoded++;
      return flow;
    };
    events.push(({ onEvent }) => onEvent(JSON.stringify(flow), opened, answered, decode));
  };
  const connect = (flow: ConntrackFlow, isAnswered = true): void => {
    raise(flow, 1, 0);
    if (isAnswered) raise(flow, 0, 1);
  };
  const reader = new FlowBatchReader((flow) => {
    work.wholeFlows++;
    return flow;
  });
  const collect = async (durationMs = 2000) => {
    await host.clock.advance(durationMs);
    const batches = host.flowBatches.splice(0);
    const flows: ObservedFlow[] = [];
    for (const batch of batches) reader.read(batch, (flow, counts) => flows.push({ ...flow, ...counts }));
    return { flows, gaps: batches.flatMap(({ gaps }) => gaps) };
  };
  /** Repeats flows until they are known. */
  const establish = async (...flows: ConntrackFlow[]): Promise<void> => {
    await collect();
    for (const flow of [...flows, ...flows]) connect(flow);
    await collect();
  };
  return { host, dataplane, events, packets, work, raise, connect, collect, establish };
}

test("a port scan displaces neither the victim's answered flows nor those of other peers and namespaces", async () => {
  const { collect, connect } = await start();
  for (let port = 1000; port < 3500; port++) connect(tcp(PEER, POD, port), false);
  for (let i = 0; i < 3; i++) connect(tcp(PEER, POD, 80));
  connect(tcp(PEER, OTHER_POD, 81), false);
  connect(tcp("10.65.1.3", POD, 82), false);
  const { flows, gaps } = await collect();
  assert.equal(flows.length, 103);
  assert.partialDeepStrictEqual(flows, [
    { port: 80, count: 3, answered: 3 },
    { port: 81, count: 1, answered: 0 },
    { port: 82 },
  ]);
  assert.deepEqual(
    gaps.map(({ kind, namespace }) => [kind, namespace]),
    [["flood", "default"]],
  );
});

test("the verdicts follow changes to IP sets and to the policies that staged ones replace", async () => {
  const { collect, connect, dataplane, host } = await start();
  const verdicts = async () => {
    connect(tcp(PEER, POD, 80));
    return (await collect()).flows.flatMap(({ decision, staged }) => [decision.rule, staged?.verdict]);
  };
  await collect();
  assert.deepEqual(await verdicts(), [1, undefined]);
  await host.send(dataplane, { msg: "IPSetDeltaUpdate", id: "s", added_members: [`${PEER}/32`], removed_members: [] });
  assert.deepEqual(await verdicts(), [0, undefined]);
  dataplane.setInputs?.({ replacedByStaged: new Set(["KubernetesNetworkPolicy/default/open"]) });
  assert.deepEqual(await verdicts(), [0, "deny"]);
});

test("the observed verdict stands if the policy now gives another", async () => {
  const { collect, connect, packets } = await start();
  connect(tcp(PEER, OTHER_POD, 80));
  const prefix = formatFlowPrefix({
    verdict: "deny",
    direction: "ingress",
    tier: "default",
    policy: `knp/default/${CLOSED.name}`,
    rule: "rule 3",
  });
  const packet = { ...tcp(PEER, POD, 80).original, protocol: 6, bytes: new Uint8Array() };
  for (const text of [prefix, "another program"]) packets.push(({ onPacket }) => onPacket({ ...packet, prefix: text }));
  assert.deepEqual(
    (await collect()).flows.map(({ decision }) => [decision.verdict, decision.policy, decision.rule]),
    [
      ["allow", "", null],
      ["deny", `KubernetesNetworkPolicy/default/${CLOSED.name}`, 3],
    ],
  );
});

test("a denied TCP packet without SYN is a built-in drop without ports, and blames no policy", async () => {
  const { collect, packets } = await start();
  const policy = `knp/default/${CLOSED.name}`;
  const prefix = formatFlowPrefix({ verdict: "deny", direction: "ingress", tier: "default", policy, rule: "rule 3" });
  for (const port of [80, 50_000, 50_001]) {
    const packet = { ...tcp(PEER, POD, port).original, protocol: 6, bytes: new Uint8Array(), prefix };
    packets.push(({ onPacket }) => onPacket({ ...packet, isSyn: port === 80 }));
  }
  assert.deepEqual(
    (await collect()).flows.map(({ decision, port, count }) => [decision.builtIn, decision.rule, port, count]),
    [
      [undefined, 3, 80, 1],
      ["conntrack-invalid", null, undefined, 2],
    ],
  );
});

test("a node with a host endpoint records its own flows", async () => {
  const { collect, connect, dataplane, host } = await start();
  await host.send(dataplane, hostEndpoint("uplink", { name: "eth0", tiers: [tier("default", [OPEN])] }));
  connect(tcp("192.0.2.9", NODE, 80));
  connect(tcp(NODE, PEER, 80));
  assert.partialDeepStrictEqual((await collect()).flows, [
    { direction: "ingress", decision: { rule: 1 } },
    { direction: "egress", destination: PEER },
  ]);
});

test("an overflow is a gap, and the table is read soon after it and at growing intervals", async () => {
  const { collect, events, host } = await start();
  await collect();
  host.flows.tracked = [
    { ...tcp(PEER, POD, 80), tcp: { sawHandshake: true, isClosed: true } },
    { ...tcp(POD, PEER, 40_000, 81), tcp: { sawHandshake: false, isClosed: false } },
  ];
  events.push(({ onLost }) => onLost());
  assert.partialDeepStrictEqual(await collect(35_000), {
    gaps: [{ kind: "lost-events" }],
    flows: [
      { port: 80, answered: 1, isOngoing: true },
      { direction: "ingress", port: 81, answered: 0 },
    ],
  });
  assert.deepEqual(
    (await collect(60_000)).flows.map(({ port }) => port),
    [81],
  );
});

test("NFLOG groups that another process holds are a gap until they can be bound", async () => {
  let isTaken = true;
  const { collect, host } = await start({ isLogTaken: () => isTaken });
  const { gaps } = await collect(25_000);
  assert.partialDeepStrictEqual(gaps.at(-1), { kind: "partial", message: "Cannot read denied packets: EPERM" });
  assert.equal(host.logs.filter((line) => line.includes("denied packets")).length, 1);
  isTaken = false;
  await collect(10_000);
  assert.deepEqual((await collect(20_000)).gaps, []);
});

test("untracked policy is a gap for as long as a host endpoint has it", async () => {
  const { collect, dataplane, host } = await start();
  const raw = policyId("gnp/raw");
  const untracked = hostEndpoint("uplink", { name: "eth0", untracked_tiers: [tier("default", [raw])] });
  await host.send(dataplane, policy(raw, [rule("allow")], [], { untracked: true }), untracked);
  assert.partialDeepStrictEqual((await collect(15_000)).gaps, [{ kind: "partial" }]);
  await host.send(dataplane, hostEndpoint("uplink", { name: "eth0" }));
  assert.deepEqual((await collect(15_000)).gaps, []);
});

for (const errnoName of ["ENOENT", "EINVAL"])
  test(`if the kernel rejects the table of DNS replies with ${errnoName}, only that table is skipped`, async () => {
    const { collect, dataplane, host } = await start();
    const run = host.nft.run.bind(host.nft);
    host.nft.run = (transaction, options): void => {
      const failures = transaction.operations
        .map((operation, index) => ({ index, operation: describeOperation(operation), errno: 1, errnoName }))
        .filter(({ operation }) => operation.startsWith("add-rule inet calico-flows"));
      if (failures.length === 0) return run(transaction, options);
      throw new NftError("Transaction refused", { code: NFT_ERROR_CODES.refused, op: "Run transaction", failures });
    };
    await host.send(dataplane, workload("c", { ipv4_nets: ["10.65.0.9/32"] }));
    await host.advance(2000);
    const skipped = host.logs.filter((line) => line.includes("Skipping nftables table"));
    assert.deepEqual([skipped.length, host.fatal, host.status?.ready], [1, [], true]);
    assert.partialDeepStrictEqual((await collect(15_000)).gaps, [{ kind: "partial" }]);
  });

test("the key of a GRE tunnel is not a port", async () => {
  const { collect, connect } = await start();
  connect({ ...tcp(PEER, POD, 7), protocol: 47 });
  assert.deepEqual(
    (await collect()).flows.map(({ port }) => port),
    [undefined],
  );
});

test("a flow's period includes the time of its packet, although the event is read later", async () => {
  const { collect, connect, host } = await start();
  await collect(2100);
  const sentMs = host.clock.nowMs();
  connect(tcp(PEER, POD, 80));
  const [flow] = (await collect()).flows;
  assert.ok(flow !== undefined && flow.firstMs <= sentMs && sentMs <= flow.lastMs);
});

for (const [title, backlog, expected, gap] of [
  ["a few events are the old pod's, although the host stalls", 1, ["a 1", "a 2", "next 3"], undefined],
  ["events that are still unread are a gap, and not the new pod's", 300, ["a 1", "next 3"], "lost-events"],
] as const)
  test(`when an address changes hands, ${title}`, async () => {
    const { collect, connect, dataplane, events, host } = await start();
    await collect();
    const monotonicMs = host.clock.monotonicMs.bind(host.clock);
    events.push(() => void (host.clock.monotonicMs = () => monotonicMs() + 100));
    for (let i = 0; i < backlog; i++) connect(tcp(POD, PEER, 1), false);
    connect(tcp(POD, PEER, 2), false);
    const next = workload("next", { ipv4_nets: [`${POD}/32`] });
    await host.send(dataplane, { msg: "WorkloadEndpointRemove", id: workload("a").id }, next);
    const { flows, gaps } = await collect();
    connect(tcp(POD, PEER, 3));
    const names = [...flows, ...(await collect()).flows].map((flow) => `${flow.workload?.split("/")[1]} ${flow.port}`);
    assert.deepEqual([names, gaps[0]?.kind], [expected, gap]);
  });

test("a recurring flow is neither decoded nor described again, and each window has its counts and times", async () => {
  const { collect, connect, host, raise, work } = await start();
  const flow = tcp(OTHER_POD, POD, 80);
  await collect();
  for (let i = 0; i < 2; i++) {
    connect(flow);
    await collect();
  }
  const before = { ...work };
  for (const [count, answered] of [
    [3, 3],
    [1, 0],
    [0, 1],
  ] as const) {
    const sentMs = host.clock.nowMs();
    for (let i = 0; i < count; i++) raise(flow, 1, 0);
    for (let i = 0; i < answered; i++) raise(flow, 0, 1);
    const { flows } = await collect(1250);
    assert.partialDeepStrictEqual(flows, [
      { direction: "egress", workload: "shop/b", count, answered },
      { direction: "ingress", workload: "default/a", decision: { rule: 1 }, count, answered },
    ]);
    for (const { firstMs, lastMs } of flows)
      assert.ok(firstMs <= sentMs && sentMs <= lastMs && lastMs - firstMs <= 250);
  }
  assert.deepEqual(work, before);
  assert.deepEqual((await collect()).flows, []);
});

test("a known flow follows changes to IP sets and policies", async () => {
  const { collect, connect, dataplane, establish, host } = await start();
  const flow = tcp(PEER, POD, 80);
  const ruleAfter = async (...messages: ToDataplane[]) => {
    await host.send(dataplane, ...messages);
    connect(flow);
    return (await collect()).flows.map(({ count, decision }) => [decision.rule, count]);
  };
  const delta = { msg: "IPSetDeltaUpdate", id: "s", added_members: [], removed_members: [] } as const;
  await establish(flow);
  assert.deepEqual(await ruleAfter({ ...delta, added_members: [`${PEER}/32`] }), [[0, 1]]);
  assert.deepEqual(await ruleAfter({ ...delta, removed_members: [`${PEER}/32`] }), [[1, 1]]);
  assert.deepEqual(await ruleAfter(policy(OPEN, [rule("allow")])), [[0, 1]]);
});

test("a known flow has a Log rule's policy only in the windows in which that rule matched", async () => {
  const { collect, connect, establish, packets } = await start();
  const flow = tcp(PEER, POD, 80);
  const source = { direction: "ingress", tier: "default", policy: "knp/default/open", rule: "rule 0" } as const;
  const prefix = formatFlowPrefix({ ...source, verdict: "log" });
  await establish(flow);
  for (const isLogged of [true, false, true]) {
    connect(flow);
    if (isLogged)
      packets.push(({ onPacket }) => onPacket({ ...flow.original, protocol: 6, bytes: new Uint8Array(), prefix }));
    assert.deepEqual(
      (await collect()).flows.map(({ count, loggedBy }) => [count, loggedBy]),
      [[1, isLogged ? "KubernetesNetworkPolicy/default/open" : undefined]],
    );
  }
});

test("a known flow's connections stay with the pod of their time, although many wait and the host stalls", async () => {
  const { collect, connect, dataplane, establish, events, host } = await start();
  const flow = tcp(POD, OTHER_POD, 80);
  await establish(flow);
  const monotonicMs = host.clock.monotonicMs.bind(host.clock);
  events.push(() => void (host.clock.monotonicMs = () => monotonicMs() + 100));
  for (let i = 0; i < 1000; i++) connect(flow);
  const next = workload("next", { ipv4_nets: [`${POD}/32`] });
  await host.send(dataplane, { msg: "WorkloadEndpointRemove", id: workload("a").id }, next);
  for (let i = 0; i < 7; i++) connect(flow);
  const { flows, gaps } = await collect();
  assert.deepEqual(
    flows.map(({ count, peerWorkload, workload }) => `${workload} ${peerWorkload} ${count}`),
    ["default/a shop/b 1000", "shop/b default/a 1000", "default/next shop/b 7", "shop/b default/next 7"],
  );
  assert.deepEqual(gaps, []);
});

for (const change of ["a policy", "a link"])
  test(`a handover loses no connection of a known flow if ${change} has just changed and the host stalls`, async () => {
    const { collect, connect, dataplane, establish, events, host } = await start();
    const flow = tcp(POD, OTHER_POD, 80);
    await establish(flow);
    for (let i = 0; i < 250; i++) connect(flow);
    const monotonicMs = host.clock.monotonicMs.bind(host.clock);
    events.unshift(() => void (host.clock.monotonicMs = () => monotonicMs() + 100));
    if (change === "a link") host.routes.setLink(9, "other0");
    const earlier = change === "a policy" ? [policy(OPEN, [rule("allow")])] : [];
    await host.send(dataplane, ...earlier, { msg: "WorkloadEndpointRemove", id: workload("a").id });
    const { flows, gaps } = await collect();
    const opened = flows.filter(({ workload }) => workload === "default/a");
    assert.deepEqual([opened.reduce((sum, { count }) => sum + count, 0), gaps], [250, []]);
  });

test("counts stay exact with more recurring flows than are remembered, and at a stop", async () => {
  const { collect, connect, dataplane } = await start();
  const totals = new Map<string, number>();
  const add = ({ flows, gaps }: Awaited<ReturnType<typeof collect>>): void => {
    assert.deepEqual(gaps, []);
    for (const { count, direction, port } of flows) addCount(totals, `${direction} ${port}`, count);
  };
  const connectAll = (firstPort: number): void => {
    for (let port = firstPort; port < firstPort + 1100; port++) connect(tcp(OTHER_POD, POD, port));
  };
  await collect();
  for (let round = 0; round < 3; round++)
    for (const firstPort of [1000, 3000]) {
      connectAll(firstPort);
      add(await collect());
    }
  for (const firstPort of [1000, 3000]) connectAll(firstPort);
  await dataplane.stop();
  add(await collect(0));
  assert.deepEqual([totals.size, new Set(totals.values())], [4400, new Set([4])]);
});

test("the connections of a pod that stays unknown are a gap, and those of another program's bridge are not", async () => {
  const { collect, connect, dataplane, host } = await start();
  const device = 7;
  host.routes.putLink({ index: device, name: "br0", kind: "bridge", up: true, running: true, flags: 0, mtu: 1500 });
  host.routes.putRoute({ destination: "10.64.0.0/15", device });
  const node = { hostname: testConfig().FelixHostname, ipv4_addr: `${NODE}/24`, ipv6_addr: "", asnumber: "" };
  await host.send(
    dataplane,
    { msg: "HostMetadataUpdate", ...node, pod_cidrs: ["10.65.0.0/24"] },
    { msg: "UnknownPodsUpdate", areAllowed: true },
  );
  connect(tcp("10.64.0.9", "203.0.113.1", 443));
  assert.deepEqual((await collect(20_000)).gaps, []);
  connect(tcp("10.65.0.9", "203.0.113.1", 443));
  assert.partialDeepStrictEqual((await collect(20_000)).gaps, [{ kind: "partial" }]);
});

test("a connection that stays open is reported early in every bucket of the record", async () => {
  const { collect, host } = await start();
  host.flows.tracked.push(tcp(PEER, POD, 5432));
  await collect(3 * BUCKET_MS - (host.clock.nowMs() % BUCKET_MS));
  for (let bucket = 0; bucket < 3; bucket++) {
    assert.partialDeepStrictEqual((await collect(10_000)).flows, [{ port: 5432, isOngoing: true }]);
    assert.deepEqual((await collect(BUCKET_MS - 10_000)).flows, []);
  }
});
