import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { ObservedFlow } from "@bulrush/dataplane";
import { formatKey, type Update } from "@bulrush/model";
import { flowUpload } from "@bulrush/proto/admin";
import type { FlowUpload } from "@bulrush/proto/flows";
import { testFlow, testPeer } from "@bulrush/proto/testing";
import { createMetrics } from "@bulrush/runtime";
import { ManualClock, recordingLogger, tempDirectory, waitFor } from "@bulrush/testkit";
import * as v from "valibot";
import { FlowRecorder } from "./flow-recorder.ts";
import type { UploadResult } from "./manager-client.ts";

const START = Date.UTC(2030, 0, 1);
const [DB, CLIENT] = ["10.65.0.2", "10.65.9.1"];
const SETTINGS = {
  DNSTrustedServers: ["k8s-service:kube-system/kube-dns", "10.0.0.53"],
  FlowLogsFlushInterval: 300,
  FlowLogsLocalReporter: "Enabled",
  ShadowMode: false,
} as const;

/** Stores each upload once, as the protocol specifies. In the mode `mute`, its response is lost. */
class Manager {
  mode: "up" | "down" | "mute" | "refusing" = "up";
  isExpected = true;
  /** The start of the tickets that it issues and accepts. */
  ticket: string | null = null;
  clockOffsetMs = 0;
  readonly uploads: FlowUpload[] = [];

  async upload(body: () => string): Promise<UploadResult> {
    const upload = v.parse(flowUpload, JSON.parse(body()));
    const isNew = !this.uploads.some(({ stream, sequence }) => stream === upload.stream && sequence >= upload.sequence);
    const isStale = upload.repeats?.some(([ticket]) => !ticket.startsWith(`${this.ticket} `));
    if (isNew && isStale) return { status: "stale", staleRepeats: [] };
    if (isNew && (this.mode === "up" || this.mode === "mute")) this.uploads.push(upload);
    const problem = { kind: "UploadFailing", subject: "m", message: this.mode, remedy: "" };
    const tickets = upload.flows.map(({ port }) => this.ticket && `${this.ticket} ${port}`);
    const receipt = { staleRepeats: [], tickets, clockOffsetMs: this.clockOffsetMs };
    return this.mode === "up"
      ? { status: "stored", receipt }
      : { status: this.mode === "refusing" ? "refused" : "retry", problem };
  }

  close(): void {}

  get flows() {
    return this.uploads.flatMap(({ flows }) => flows);
  }

  get count(): number {
    return this.flows.reduce((sum, { count }) => sum + count, 0);
  }

  /** The time that the uploads cover, without their gaps. */
  get observedMs(): number {
    const length = (periods: readonly { fromMs: number; toMs: number }[]) =>
      periods.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0);
    return length(this.uploads) - length(this.uploads.flatMap(({ gaps }) => gaps));
  }
}

function pod(workload: string, address: string | undefined, fields = {}, hostname = "n1"): Update {
  const key = { type: "WorkloadEndpoint", hostname, orchestrator: "k8s", workload, endpoint: "eth0" } as const;
  const value = {
    state: "active",
    name: "cali1",
    profile_ids: [],
    ipv6_nets: [],
    ipv4_nets: address ? [`${address}/32`] : [],
    labels: new Map([["app", "db"]]),
    uid_hash: 1,
    ...fields,
  };
  return { key, path: formatKey(key), value, revision: "1", type: "new" };
}

function start({ directory = "", startMs = START, manager = new Manager(), settings = {} } = {}) {
  const clock = new ManualClock(startMs);
  const wall = { stepMs: 0 };
  const nowMs = (): number => clock.nowMs() + wall.stepMs;
  const logger = recordingLogger();
  const announced: number[] = [];
  const recorder: FlowRecorder = new FlowRecorder({
    node: "n1",
    directory,
    client: manager,
    clock: { nowMs, monotonicMs: () => clock.monotonicMs(), after: (ms, callback) => clock.after(ms, callback) },
    random: () => 0,
    logger,
    metrics: createMetrics(),
    onNotices: () => announced.push(recorder.notices().length),
  });
  recorder.onSettings({ ...SETTINGS, ...settings });
  recorder.onUpdates([pod("shop/db", DB)]);
  recorder.onDataplane({ msg: "DataplaneInSync" });
  const { node: _, ...base } = testFlow(testPeer(CLIENT), testPeer(DB), { direction: "ingress" });
  const observe = (fields: Partial<ObservedFlow> = {}): void => {
    const flow = { ...base, source: CLIENT, destination: DB, workload: "shop/db", firstMs: nowMs(), lastMs: nowMs() };
    recorder.onFlows({ flows: [{ ...flow, ...fields }], gaps: [] });
  };
  let hasId = false;
  /** Observes one connection, as a repeat unless it is the first. */
  const observeRecurring = (): void => {
    const times = { firstMs: nowMs(), lastMs: nowMs() };
    const flow = { ...base, source: CLIENT, destination: DB, workload: "shop/db", ...times };
    const repeats = Float64Array.of(0, flow.count, flow.answered, times.firstMs, times.lastMs);
    recorder.onFlows(hasId ? { flows: [], repeats, gaps: [] } : { flows: [flow], ids: [0], gaps: [] });
    hasId = true;
  };
  /** Observes one connection per second. */
  const run = async (seconds: number): Promise<void> => {
    // Lets the upload with which the recorder starts go first.
    await setImmediate();
    for (let i = 0; i < seconds; i++) {
      observeRecurring();
      await clock.advance(1000);
    }
  };
  return { recorder, clock, wall, manager, announced, observe, run };
}

test("a new flow is uploaded at once with only the node's own ends named, and its repeats are summed", async () => {
  const { clock, manager, observe, recorder, run } = start();
  await clock.advance(1000);
  observe({ source: "10.65.0.1", hostEnds: ["source"] });
  await run(1);
  const peer = { kind: "workload", namespace: "shop", pod: "db", labels: { app: "db" } };
  assert.partialDeepStrictEqual(manager.flows, [
    { source: { peer: { kind: "node", name: "n1" } } },
    { destination: { peer, uidHash: 1 } },
  ]);
  assert.deepEqual(manager.flows[1]?.source, { address: CLIENT });
  assert.deepEqual(manager.uploads[0]?.trustedResolvers, ["kube-system/kube-dns"]);
  await run(62);
  assert.ok(manager.flows.length < 20, `${manager.flows.length} totals`);
  await recorder.stop();
  assert.deepEqual([manager.count, manager.observedMs], [64, 64_000]);
});

test("repeats use tickets, and are sent whole to a manager that does not know them", async () => {
  const { manager, recorder, run } = start();
  for (const ticket of ["first", "second", null]) {
    manager.ticket = ticket;
    await run(30);
  }
  await recorder.stop();
  const repeats = manager.uploads.flatMap((upload) => upload.repeats ?? []);
  const repeated = repeats.reduce((sum, [, count]) => sum + count, 0);
  assert.deepEqual(new Set(repeats.map(([ticket]) => ticket)), new Set(["first 80", "second 80"]));
  assert.equal(manager.count + repeated, 90);
});

test("a busy node reports a continuing denial every 20 seconds, and states how old its other repeats are", async () => {
  const { clock, manager, observe } = start({ manager: Object.assign(new Manager(), { clockOffsetMs: 100_000 }) });
  const decision = { verdict: "deny", tier: "", policy: "", rule: null, by: "" } as const;
  await setImmediate();
  for (let second = 0; second < 700; second++) {
    if (second % 30 === 0) for (let port = 1; port <= 400; port++) observe({ port });
    observe({ decision, answered: 0 });
    await clock.advance(1000);
    const { deny = [], allow = [] } = Object.groupBy(manager.flows, (flow) => flow.decision.verdict);
    assert.ok(clock.nowMs() - (deny.at(-1)?.lastMs ?? 0) <= 21_000);
    const { completeMs = 0, toMs = 0 } = manager.uploads.at(-1) ?? {};
    const uploaded = allow.reduce((sum, { count }) => sum + count, 0);
    assert.ok(uploaded >= 400 * Math.ceil((completeMs - START) / 30_000) && toMs - completeMs <= 300_000);
  }
  const bucketOf = (ms: number): number => Math.floor((ms + manager.clockOffsetMs) / 300_000);
  assert.ok(manager.flows.every(({ firstMs, lastMs }) => bucketOf(firstMs) === bucketOf(lastMs)));
  assert.ok(manager.flows.length < 400 * 6, "allowed repeats are summed");
});

test("a recurring flow's connections count in the buckets of the manager's clock", async () => {
  const { manager, recorder, run } = start({ manager: Object.assign(new Manager(), { clockOffsetMs: 290_000 }) });
  await run(5);
  manager.mode = "down";
  await run(400);
  manager.mode = "up";
  await recorder.stop();
  const buckets = Map.groupBy(manager.flows, ({ lastMs }) => Math.floor((lastMs + 290_000 - START) / 300_000));
  assert.deepEqual(
    [...buckets.values()].map((flows) => flows.reduce((sum, { count }) => sum + count, 0)),
    [10, 300, 95],
  );
});

test("an idle agent covers every minute, except while recording is disabled", async () => {
  const { clock, manager, recorder } = start();
  await clock.advance(300_000);
  assert.ok(manager.observedMs >= 240_000 && manager.uploads.length < 10);
  recorder.onSettings({ ...SETTINGS, FlowLogsLocalReporter: "Disabled" });
  await clock.advance(100_000);
  await recorder.stop();
  assert.equal(manager.observedMs, 300_000);
});

test("every connection counts once after lost responses, an outage and a restart, which is a gap", async () => {
  const [directory, manager] = [tempDirectory(), new Manager()];
  const first = start({ directory, manager });
  await first.run(10);
  manager.mode = "mute";
  await first.run(40);
  assert.deepEqual(first.announced, [1]);
  await first.recorder.stop();
  manager.mode = "up";
  const second = start({ directory, manager, startMs: START + 80_000 });
  await second.run(10);
  await second.recorder.stop();
  assert.deepEqual([manager.count, manager.observedMs], [60, 60_000]);
});

test("a crash during an outage loses only the time since the last save, and a damaged file claims nothing", async () => {
  const [directory, manager] = [tempDirectory(), Object.assign(new Manager(), { mode: "down" })];
  const path = join(directory, "spool-v1");
  const crashed = start({ directory, manager });
  await crashed.run(1);
  const saved = await waitFor("the spool is saved", () => readFileSync(path));
  await crashed.run(5);
  const restart = async (bytes: Uint8Array): Promise<number[]> => {
    writeFileSync(path, bytes);
    const next = start({ directory, startMs: START + 60_000 });
    await next.recorder.stop();
    return [next.manager.count, next.manager.observedMs];
  };
  assert.deepEqual(await restart(saved), [1, 1000]);
  assert.deepEqual(await restart(saved.map((byte, i) => (i === saved.length - 3 ? byte ^ 1 : byte))), [0, 0]);
});

test("a refused upload is a gap of its namespace, and does not block the next", async () => {
  const { clock, manager, run } = start();
  await clock.advance(1000);
  manager.mode = "refusing";
  await run(1);
  manager.mode = "up";
  await run(1);
  assert.equal(manager.count, 1);
  assert.partialDeepStrictEqual(manager.uploads.at(-1)?.gaps, [{ namespace: "shop", message: "refusing" }]);
});

test("a notice ends with the failure, and a manager that was never there causes none", async () => {
  for (const isExpected of [true, false]) {
    const { announced, clock, manager } = start({
      manager: Object.assign(new Manager(), { mode: "down", isExpected }),
    });
    await clock.advance(20_000);
    assert.deepEqual(announced, []);
    await clock.advance(60_000);
    manager.mode = "up";
    await clock.advance(20_000);
    assert.deepEqual(announced, isExpected ? [1, 0] : []);
  }
});

const CHANGES: Record<string, (recorder: FlowRecorder) => void> = {
  "Typha reports a new owner": (recorder) => recorder.onAddressNotices([{ address: CLIENT, isOwned: true }]),

  "the datastore has a new remote pod": (recorder) => recorder.onUpdates([pod("shop/new", CLIENT, {}, "n2")]),
  "the local pod is replaced": (recorder) => recorder.onUpdates([pod("shop/db", DB, { uid_hash: 2 })]),
};
for (const [event, change] of Object.entries(CHANGES))
  test(`no total spans the time at which ${event}`, async () => {
    const { clock, manager, observe, recorder, run } = start({
      manager: Object.assign(new Manager(), { mode: "down" }),
    });
    await run(10);
    change(recorder);
    await clock.advance(2000);
    // The dataplane reports a connection from before the change late.
    observe({ firstMs: START + 9500, lastMs: START + 9500 });
    await run(100);
    manager.mode = "up";
    await recorder.stop();
    const totals = manager.flows.map((flow) => [flow.count, flow.lastMs < START + 10_000, flow.destination.uidHash]);
    assert.deepEqual(totals, [
      [10, true, 1],
      [1, true, 1],
      [100, false, event.includes("local") ? 2 : 1],
    ]);
  });

test("a step of the wall clock changes neither the age of a waiting flow nor the coverage", async () => {
  const { manager, recorder, run, wall } = start({ manager: Object.assign(new Manager(), { mode: "down" }) });
  await run(10);
  wall.stepMs = 86_400_000;
  await run(10);
  manager.mode = "up";
  await recorder.stop();
  const ages = manager.uploads.flatMap(({ flows, sentMs }) =>
    flows.map((f) => [sentMs - f.firstMs, sentMs - f.lastMs]),
  );
  assert.deepEqual([ages, manager.observedMs], [[[20_000, 1000]], 20_000]);
});

test("a shadow agent does not name a pod whose address a starting pod turns out to have", async () => {
  for (const [address, name] of [
    [DB, undefined],
    ["10.65.0.20", "db"],
  ] as const) {
    const { clock, manager, recorder, run } = start({ settings: { ShadowMode: true } });
    recorder.onUpdates([pod("shop/next", undefined)]);
    await run(1);
    await clock.advance(10_000);
    recorder.onUpdates([{ ...pod("shop/db", DB), value: undefined }, pod("shop/next", address)]);
    await clock.advance(2000);
    assert.deepEqual(
      manager.flows.map(({ destination }) => destination.peer?.pod),
      [name],
    );
  }
});
