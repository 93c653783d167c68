import assert from "node:assert/strict";
import { test } from "node:test";
import type { StatusStore } from "@bulrush/datastore";
import { ManualClock, recordingLogger, type RecordingLogger } from "@bulrush/testkit";
import { StatusReporter, type StatusSettings } from "./status-reporter.ts";

const HOST = "/calico/felix/v2/no-region/host/h/";
const SETTINGS: StatusSettings = {
  ReportingIntervalSecs: 30,
  ReportingTTLSecs: 90,
  EndpointReportingEnabled: true,
  EndpointReportingDelaySecs: 1,
  OpenstackRegion: "",
};

class FakeStore implements StatusStore {
  readonly entries = new Map<string, string>();
  readonly calls: string[] = [];
  failure: Error | undefined;

  async put(key: string, value: string, _signal: AbortSignal, ttlSeconds?: number): Promise<void> {
    await this.#call(`put ${key.replace(HOST, "")}${ttlSeconds === undefined ? "" : ` for ${ttlSeconds} s`}`);
    this.entries.set(key, value);
  }

  async delete(key: string): Promise<void> {
    await this.#call(`delete ${key.replace(HOST, "")}`);
    this.entries.delete(key);
  }

  async list(prefix: string): Promise<ReadonlyMap<string, string>> {
    await this.#call("list");
    return new Map([...this.entries].filter(([key]) => key.startsWith(prefix)));
  }

  close(): Promise<void> {
    return this.#call("close");
  }

  async #call(description: string): Promise<void> {
    if (this.failure !== undefined) throw this.failure;
    this.calls.push(description);
  }
}

interface Rig {
  readonly reporter: StatusReporter;
  readonly clock: ManualClock;
  readonly store: FakeStore;
  readonly logger: RecordingLogger;
  readonly advanceSeconds: (seconds: number) => Promise<void>;
}

function rig(overrides: Partial<StatusSettings> = {}, hasStore = true): Rig {
  const clock = new ManualClock(1_000_000);
  const store = new FakeStore();
  const logger = recordingLogger();
  const reporter = new StatusReporter({
    hostname: "h",
    clock,
    random: () => 0.5,
    logger,
    settings: { ...SETTINGS, ...overrides },
    open: () => Promise.resolve(hasStore ? store : undefined),
  });
  const advanceSeconds = async (seconds: number): Promise<void> => {
    for (let remaining = seconds * 4; remaining > 0; remaining--) await clock.advance(250);
  };
  return { reporter, clock, store, logger, advanceSeconds };
}

const workload = (name: string) => ({ orchestrator: "k8s", workload: `shop/${name}`, endpoint: "eth0" });
const up = (name: string) => ({ msg: "WorkloadEndpointStatusUpdate", id: workload(name), status: "up" }) as const;
const keyOf = (name: string): string => `workload/k8s/shop%2f${name}/endpoint/eth0`;

test("reports the agent status after 10 s and then periodically, with and without a TTL", async () => {
  const { clock, advanceSeconds, reporter, store } = rig({ EndpointReportingEnabled: false });
  await advanceSeconds(9);
  assert.deepEqual(store.calls, []);
  await advanceSeconds(2);
  assert.deepEqual(store.calls.splice(0), ["put status for 90 s", "put last_reported_status"]);
  const first = JSON.parse(store.entries.get(`${HOST}status`) ?? "") as Record<string, unknown>;
  assert.deepEqual(first, { time: new Date(1_010_000).toISOString(), uptime: 10, first_update: true });
  await advanceSeconds(31);
  assert.equal(store.calls.splice(0).length, 2);
  const second = JSON.parse(store.entries.get(`${HOST}last_reported_status`) ?? "") as Record<string, unknown>;
  assert.deepEqual([second["first_update"], (second["uptime"] as number) >= 40], [false, true]);
  reporter.onSettings({ ...SETTINGS, ReportingIntervalSecs: 0, EndpointReportingEnabled: false });
  await advanceSeconds(100);
  assert.deepEqual(store.calls, []);
  assert.ok(clock.nowMs() > 0);
});

test("starts reporting the agent status when the interval is no longer zero", async () => {
  const { advanceSeconds, reporter, store } = rig({ ReportingIntervalSecs: 0 });
  await advanceSeconds(20);
  reporter.onSettings(SETTINGS);
  await advanceSeconds(31);
  assert.deepEqual(store.calls, ["put status for 90 s", "put last_reported_status"]);
});

test("keeps first_update set until a write succeeds, and logs a repeated failure once", async () => {
  const { logger, advanceSeconds, store } = rig({ EndpointReportingEnabled: false });
  store.failure = new Error("etcd is unavailable");
  await advanceSeconds(80);
  assert.deepEqual(
    logger.records.map(({ message }) => message),
    ["Failed to report agent status"],
  );
  store.failure = undefined;
  await advanceSeconds(40);
  assert.match(store.entries.get(`${HOST}status`) ?? "", /"first_update":true/);
});

test("reports one endpoint per second once the dataplane is in sync", async () => {
  const { advanceSeconds, reporter, store } = rig({ ReportingIntervalSecs: 0 });
  reporter.onDataplane(up("a"));
  reporter.onDataplane({ msg: "HostEndpointStatusUpdate", id: "eth0", status: "error" });
  await advanceSeconds(30);
  assert.deepEqual(store.calls, []);
  reporter.onDataplane({ msg: "DataplaneInSync" });
  await advanceSeconds(1.25);
  assert.deepEqual(store.calls.splice(0), ["list"]);
  await advanceSeconds(1.25);
  assert.deepEqual(store.calls.splice(0), [`put ${keyOf("a")}`]);
  await advanceSeconds(1.25);
  assert.deepEqual(store.calls.splice(0), ["put endpoint/eth0"]);
  assert.equal(store.entries.get(`${HOST}endpoint/eth0`), '{"status":"error"}');
  reporter.onDataplane({ msg: "WorkloadEndpointStatusRemove", id: workload("a") });
  await advanceSeconds(3);
  assert.deepEqual(store.calls.splice(0), [`delete ${keyOf("a")}`]);
  await advanceSeconds(60);
  assert.deepEqual(store.calls, []);
});

test("deletes only this host's stale endpoint statuses, and resyncs after 180 ticks", async () => {
  const { advanceSeconds, reporter, store } = rig({ ReportingIntervalSecs: 0 });
  store.entries.set(HOST + keyOf("old"), '{"status":"up"}');
  store.entries.set(HOST + keyOf("a"), '{"status":"up"}');
  store.entries.set(`${HOST}status`, "x");
  store.entries.set("/calico/felix/v2/no-region/host/h2/endpoint/eth0", "x");
  reporter.onDataplane(up("a"));
  reporter.onDataplane({ msg: "DataplaneInSync" });
  await advanceSeconds(10);
  assert.deepEqual(store.calls.splice(0), ["list", `delete ${keyOf("old")}`]);
  assert.equal(store.entries.size, 3);
  store.entries.delete(HOST + keyOf("a"));
  await advanceSeconds(200);
  assert.deepEqual(store.calls, ["list", `put ${keyOf("a")}`]);
});

test("starts reporting endpoints when enabled at run time, with the region in the keys", async () => {
  const { advanceSeconds, reporter, store } = rig({ ReportingIntervalSecs: 0, EndpointReportingEnabled: false });
  reporter.onDataplane(up("a"));
  reporter.onDataplane({ msg: "DataplaneInSync" });
  await advanceSeconds(30);
  assert.deepEqual(store.calls, []);
  reporter.onSettings({ ...SETTINGS, ReportingIntervalSecs: 0, OpenstackRegion: "north" });
  await advanceSeconds(5);
  assert.deepEqual([...store.entries.keys()], [`/calico/felix/v2/region-north/host/h/${keyOf("a")}`]);
});

test("logs once and stops when the datastore does not support status reports", async () => {
  const { logger, advanceSeconds, reporter } = rig({}, false);
  reporter.onDataplane(up("a"));
  reporter.onDataplane({ msg: "DataplaneInSync" });
  await advanceSeconds(100);
  assert.deepEqual(
    logger.records.map(({ level }) => level),
    ["debug"],
  );
  await reporter.stop();
});
