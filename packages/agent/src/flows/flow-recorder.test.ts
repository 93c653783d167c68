import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { must } from "@bulrush/base";
import type { ObservedFlow } from "@bulrush/dataplane";
import { formatKey, type Update } from "@bulrush/model";
import { type FlowName, type FlowRecord, type NameLookup, peerName, type RecordedFlow } from "@bulrush/proto/flows";
import { testPeer } from "@bulrush/proto/testing";
import { createMetrics } from "@bulrush/service";
import { ManualClock, recordingLogger, tempDirectory, waitFor } from "@bulrush/testkit";
import type { SourceCallbacks } from "../source/source.ts";
import { testFlow } from "../testing/flows.ts";
import { FlowRecorder } from "./flow-recorder.ts";

const START = Date.UTC(2030, 0, 1);
const CLIENT = "10.65.9.1";
const SETTINGS = {
  FlowLogsLocalReporter: "Enabled",
  ShadowMode: false,
  DNSTrustedServers: ["k8s-service:kube-system/kube-dns"],
} as const;
const root = tempDirectory();

/** Starts a recorder for the pod shop/db. `typha.ownerOf` answers the lookups of remote addresses. */
function startRecorder(t: TestContext, directory = "", startMs = START) {
  const clock = new ManualClock(startMs);
  const exported: RecordedFlow[] = [];
  const flowExport = { add: (flows: readonly RecordedFlow[]) => void exported.push(...flows), async stop() {} };
  const recorder = new FlowRecorder({
    node: "n1",
    directory,
    clock,
    logger: recordingLogger(),
    metrics: createMetrics(),
    flowExport,
  });
  t.after(() => recorder.stop());
  const typha = { connected: true, lookups: 0, ownerOf: (_lookup: NameLookup): string | undefined => "shop/web" };
  const answer = (lookup: NameLookup): FlowName | undefined => {
    typha.lookups++;
    if (lookup.pod !== undefined) return { peer: { ...testPeer(lookup.pod), signature: "signed" } };
    const owner = typha.ownerOf(lookup);
    if (owner === undefined) return undefined;
    return lookup.service === undefined ? { peer: testPeer(owner) } : { service: owner };
  };
  let callbacks: SourceCallbacks | undefined;
  recorder.attach((given) => {
    callbacks = given;
    const report = () => ({ connected: typha.connected, detail: "" });
    return { start() {}, async stop() {}, ack() {}, report, lookUpNames: async (lookups) => lookups.map(answer) };
  })({ onUpdates() {}, onStatusUpdated() {}, onSequence() {} });
  recorder.onDataplane({ msg: "DataplaneInSync" });
  const observe = (...flows: Partial<ObservedFlow>[]): void => {
    const base = {
      ...testFlow({ lastMs: clock.nowMs() }),
      source: CLIENT,
      destination: "10.65.0.2",
      workload: "shop/db",
    };
    recorder.onFlows({ flows: flows.map((fields) => ({ ...base, ...fields })), gaps: [] });
  };
  const counts = async () => countsBySource(await recorder.query({}));
  return { recorder, clock, typha, exported, observe, counts, callbacks: must(callbacks, "the callbacks") };
}

function countsBySource({ flows }: FlowRecord): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const { source, count } of flows) counts[peerName(source)] = (counts[peerName(source)] ?? 0) + count;
  return counts;
}

for (const [condition, delaySeconds] of [
  ["Typha reports it late", 15],
  ["Typha has fallen silent", 60],
] as const)
  test(`a busy node rarely asks Typha, and a reused address never gets the old name if ${condition}`, async (t) => {
    const { clock, typha, observe, counts, callbacks } = startRecorder(t);
    const clients = Array.from({ length: 50 }, (_, i) => ({ source: `10.65.9.${i}` }));
    const run = async (seconds: number): Promise<void> => {
      for (let i = 0; i < seconds; i++) {
        observe(...clients);
        await clock.advance(1000);
      }
    };
    const ownerOf = ({ address }: NameLookup): string => (address === CLIENT ? "shop/old" : "shop/web");
    typha.ownerOf = ownerOf;
    await run(60);
    typha.lookups = 0;
    await run(60);
    assert.ok(typha.lookups < 200, `${typha.lookups} lookups for 3,000 flows`);

    const reusedMs = clock.nowMs();
    typha.ownerOf = (lookup) => (lookup.address === CLIENT || delaySeconds > 20 ? undefined : ownerOf(lookup));
    await run(delaySeconds);
    typha.ownerOf = (lookup) => (lookup.address === CLIENT && lookup.toMs >= reusedMs ? "shop/new" : ownerOf(lookup));
    await callbacks.onAddressChanges?.([{ address: CLIENT, isOwned: true, releasedBy: "n2" }]);
    await clock.advance(90_000);
    const { "shop/old": old = 0, "shop/new": reused = 0, "shop/web": others } = await counts();
    assert.ok(old <= 120, `${old} connections have the old name`);
    assert.deepEqual([old + reused, others], [120 + delaySeconds, 49 * (120 + delaySeconds)]);
  });

test("a restart during an outage of Typha loses no flow and no name, and leaves a gap", async (t) => {
  const first = startRecorder(t, root);
  first.observe({});
  await first.clock.advance(5000);
  first.typha.connected = false;
  first.observe({}, {}, {});
  await first.recorder.stop();

  const { recorder, clock, exported, counts } = startRecorder(t, root, START + 60_000);
  await waitFor(() => clock.advance(1000).then(() => exported.length === 2));
  assert.deepEqual(await counts(), { "shop/web": 4 });
  assert.partialDeepStrictEqual(await recorder.query({}), {
    fromMs: START,
    flows: [{ destination: { signature: "signed" } }],
    gaps: [{ kind: "not-recording", fromMs: START + 5000, toMs: START + 60_000 }],
  });
});

test("names a pod's second veth by the pod's primary address, and keeps the address of the flow", async (t) => {
  const { recorder, clock, typha, observe } = startRecorder(t);
  typha.connected = false;
  const key = {
    type: "WorkloadEndpoint",
    hostname: "n1",
    orchestrator: "k8s",
    workload: "shop/db",
    endpoint: "eth0",
  } as const;
  const value = {
    state: "active",
    name: "eni1",
    profile_ids: [],
    ipv4_nets: [],
    ipv6_nets: ["fd65::2/128"],
    labels: new Map([["tier", "data"]]),
  };
  recorder.onUpdates([{ key, path: formatKey(key), value, revision: "1", type: "new" }]);
  observe({ destination: "169.254.172.2", primary: { destination: "fd65::2" } });
  const { flows } = await recorder.query({ workload: CLIENT }, true);
  assert.partialDeepStrictEqual(flows, [{ destination: { address: "169.254.172.2", labels: { tier: "data" } } }]);
  typha.connected = true;
  await clock.advance(5000);
  assert.partialDeepStrictEqual((await recorder.query({})).flows, [
    { destination: { address: "169.254.172.2", signature: "signed" } },
  ]);
});

test("without Typha, flows wait within a bound and then have an unknown peer", async (t) => {
  const { recorder, clock, typha, observe, counts } = startRecorder(t);
  typha.connected = false;
  observe(...Array.from({ length: 5000 }, (_, port) => ({ source: "198.51.100.1", port, answered: 0 })), {});
  assert.deepEqual(await counts(), {});
  const provisional = await recorder.query({ workload: CLIENT }, true);
  assert.partialDeepStrictEqual(provisional.gaps, [{ kind: "over-limit", namespace: "shop" }, { kind: "no-answer" }]);
  await clock.advance(700_000);
  for (const { flows } of [provisional, await recorder.query({ workload: CLIENT })])
    assert.partialDeepStrictEqual(flows, [{ source: { kind: "unknown" }, destination: { name: "db" }, count: 1 }]);
});

test("does not ask who had an address at a time from before a step of the clock", async (t) => {
  const { clock, observe, counts } = startRecorder(t);
  observe({});
  clock.nowMs = () => clock.monotonicMs() - 60_000;
  observe({});
  await clock.advance(5000);
  assert.deepEqual(await counts(), { [CLIENT]: 1, "shop/web": 1 });
});

test("exports a long connection once, without the signature", async (t) => {
  const { clock, observe, exported } = startRecorder(t);
  observe({ isOngoing: true }, { isOngoing: true });
  await clock.advance(10_000);
  assert.deepEqual(exported, [testFlow({ lastMs: START }), testFlow({ lastMs: START, count: 0, answered: 0 })]);
});

test("refuses queries while recording is disabled, and reports that time as a gap", async (t) => {
  const { recorder, clock } = startRecorder(t);
  recorder.onSettings({ ...SETTINGS, FlowLogsLocalReporter: "Disabled" });
  await assert.rejects(recorder.query({}), /FlowLogsLocalReporter=Enabled/);
  await clock.advance(5000);
  recorder.onSettings(SETTINGS);
  assert.partialDeepStrictEqual((await recorder.query({})).gaps, [
    { kind: "not-recording", fromMs: START, toMs: START + 5000 },
  ]);
});

test("keeps a domain name only if the Service that resolved it is trusted", async (t) => {
  const { recorder, clock, typha, observe, exported } = startRecorder(t);
  recorder.onSettings(SETTINGS);
  const services: Record<string, string> = { "10.96.0.10": "kube-system/kube-dns", "10.96.0.66": "shop/kube-dns" };
  typha.ownerOf = ({ address }) => services[address] ?? address;
  for (const resolver of Object.keys(services))
    observe({ direction: "egress", destination: "192.0.2.1", domain: "bank.test", resolver });
  await clock.advance(5000);
  assert.deepEqual(
    exported.map(({ domain }) => domain),
    ["bank.test", undefined],
  );
});

test("in shadow mode, a local address that is reused before the datastore says so gets the new name", async (t) => {
  const { recorder, clock, typha, observe, counts, callbacks } = startRecorder(t);
  const pod = (workload: string, ipv4_nets?: string[]): Update => {
    const key = { type: "WorkloadEndpoint", hostname: "n1", orchestrator: "k8s", workload, endpoint: "eth0" } as const;
    const value = (ipv4_nets && { ipv4_nets, ipv6_nets: [] }) as Update["value"];
    return { key, path: formatKey(key), value, revision: "", type: "unknown" };
  };
  const connect = () => {
    observe({ direction: "egress", source: CLIENT, workload: "shop/old" });
    return clock.advance(5000);
  };
  recorder.onSettings({ ...SETTINGS, ShadowMode: true });
  recorder.onUpdates([pod("shop/old", [`${CLIENT}/32`])]);
  await callbacks.onStatusUpdated("in-sync");
  await connect();
  recorder.onUpdates([pod("bank/new", [])]);
  typha.ownerOf = () => "bank/new";
  await connect();
  recorder.onUpdates([pod("shop/old"), pod("bank/new", [`${CLIENT}/32`])]);
  await clock.advance(10_000);
  assert.deepEqual(await counts(), { "shop/old": 1, "bank/new": 1 });
});

test("while Typha is down, a crawler leaves room for its namespace's flows to Services", async (t) => {
  const { recorder, typha, observe } = startRecorder(t);
  typha.connected = false;
  const direction = "egress" as const;
  observe(...Array.from({ length: 4100 }, (_, i) => ({ direction, destination: `2001:db8::${i}` })));
  observe({ direction, destination: "10.65.3.3", service: { address: "10.96.0.3", port: 80 } });
  assert.equal((await recorder.query({ workload: "10.65.3.3" }, true)).flows.length, 1);
});
