import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "@bulrush/base";
import type { TunnelAddressResult } from "../ipam/reconcile-node.ts";
import { formatKey, type Update } from "@bulrush/model";
import { createMetrics } from "@bulrush/runtime";
import { ManualClock, recordingLogger, type RecordingLogger } from "@bulrush/testkit";
import type { SourceCallbacks } from "../source/source.ts";
import { TunnelAddresses } from "./tunnel-addresses.ts";

const pool = (cidr: string, disabled = false): Update => {
  const key = { type: "IPPool", cidr } as const;
  const value = {
    cidr,
    ipip: "",
    ipip_mode: "",
    vxlan_mode: "always",
    masquerade: true,
    ipam: true,
    disabled,
    disableBGPExport: false,
    assignment_mode: "Automatic",
    allowed_uses: [],
  } as const;
  return { key, path: formatKey(key), value, revision: "1", type: "new" };
};

const node = (name: string, zone: string, revision = "1"): Update => {
  const key = { type: "Resource", kind: "Node", namespace: "", name } as const;
  const value = { apiVersion: "projectcalico.org/v3", kind: "Node", metadata: { name, labels: { zone } }, spec: {} };
  return { key, path: formatKey(key), value, revision, type: "new" } as Update;
};

const ASSIGNED: TunnelAddressResult = { kind: "vxlan", plan: { action: "keep" }, before: "", after: "10.0.0.1" };

interface Rig {
  readonly clock: ManualClock;
  readonly logger: RecordingLogger;
  readonly addresses: TunnelAddresses;
  /** The callbacks of the stream. Throws until the stream has been opened. */
  readonly stream: SourceCallbacks;
  /** The calls to the stream's source, such as "start tunnel-ip-allocation". */
  readonly calls: string[];
  runs: number;
  fails: boolean;
  /** If set, reconciliation blocks until this promise resolves. */
  gate: Promise<void> | undefined;
}

function rig(): Rig {
  const clock = new ManualClock();
  const logger = recordingLogger();
  let stream: SourceCallbacks | undefined;
  const calls: string[] = [];
  const addresses = new TunnelAddresses({
    source(callbacks, syncer) {
      stream = callbacks;
      return {
        start: () => void calls.push(`start ${syncer}`),
        stop: async () => void calls.push("stop"),
        ack: (sequence) => void calls.push(`ack ${sequence}`),
        report: () => ({ connected: true, detail: "" }),
      };
    },
    hostname: "h",
    clock,
    random: () => 0.5,
    logger,
    metrics: createMetrics(),
    async reconcile() {
      state.runs++;
      await state.gate;
      if (state.fails) throw new Error("no route to the API server");
      return [ASSIGNED];
    },
  });
  const state: Rig = {
    clock,
    logger,
    addresses,
    calls,
    runs: 0,
    fails: false,
    gate: undefined,
    get stream() {
      return must(stream, "the stream");
    },
  };
  return state;
}

/** Opens the stream and brings it in sync with `updates`. */
async function sync(state: Rig, ...updates: Update[]): Promise<void> {
  state.addresses.onInSync();
  await state.stream.onUpdates(updates);
  await state.stream.onStatusUpdated("in-sync");
}

test("TunnelAddresses opens its stream once the agent runs, and reconciles once when it is in sync", async () => {
  const state = rig();
  const { addresses, calls, clock, logger } = state;
  await clock.advance(10_000);
  assert.deepEqual([calls, state.runs], [[], 0]);
  addresses.onInSync();
  await state.stream.onUpdates([pool("10.0.0.0/16"), node("h", "a")]);
  await clock.advance(2000);
  assert.equal(state.runs, 0);
  await sync(state);
  await state.stream.onSequence(7);
  await clock.advance(0);
  assert.equal(state.runs, 1);
  await sync(state);
  await clock.advance(10_000);
  assert.deepEqual(
    logger.records.map(({ message, fields }) => [message, fields["after"]]),
    [["Tunnel address changed", "10.0.0.1"]],
  );
  await addresses.stop();
  assert.deepEqual(calls, ["start tunnel-ip-allocation", "ack 7", "stop"]);
});

test("TunnelAddresses reconciles without its stream if the agent runs from saved state", async () => {
  const state = rig();
  state.addresses.onInSync();
  await state.clock.advance(5000);
  assert.equal(state.runs, 1);
  await sync(state, pool("10.0.0.0/16"));
  await state.clock.advance(0);
  assert.equal(state.runs, 2, "the pools may have changed before the stream connected");
});

test("TunnelAddresses reconciles once per burst of changes to IP pools or the local Node", async () => {
  const state = rig();
  const { clock } = state;
  await sync(state, pool("10.0.0.0/16"), node("h", "a"), node("other", "a"));
  const { key, path, value } = node("h", "b");
  const withKey = { ...(value as object), status: { wireguardPublicKey: "key" } };
  await clock.advance(10_000);
  assert.equal(state.runs, 1);
  const changes: readonly (readonly [title: string, updates: readonly Update[], runs: number])[] = [
    ["an unchanged pool", [pool("10.0.0.0/16")], 1],
    ["a pool with a new revision, as after a nodeSelector change", [{ ...pool("10.0.0.0/16"), revision: "2" }], 2],
    ["the unchanged local Node", [node("h", "a", "2")], 2],
    ["another node", [node("other", "b")], 2],
    ["a new pool and a change to the local Node", [pool("10.1.0.0/16"), node("h", "b")], 3],
    ["a pool that is disabled", [pool("10.1.0.0/16", true)], 4],
    ["a deleted pool", [{ ...pool("10.1.0.0/16"), value: undefined }], 5],
    ["a published WireGuard key", [{ key, path, value: withKey, revision: "3", type: "updated" } as Update], 6],
  ];
  for (const [title, updates, runs] of changes) {
    for (const update of updates) await state.stream.onUpdates([update]);
    await clock.advance(10_000);
    assert.equal(state.runs, runs, title);
  }
});

test("TunnelAddresses reconciles about every five minutes without updates", async () => {
  const state = rig();
  const { addresses, clock } = state;
  await sync(state);
  await clock.advance(0);
  assert.equal(state.runs, 1);
  for (let i = 2; i <= 4; i++) {
    await clock.advance(299_999);
    assert.equal(state.runs, i - 1);
    await clock.advance(1);
    assert.equal(state.runs, i);
  }
  await state.stream.onUpdates([pool("10.0.0.0/16")]);
  await clock.advance(1000);
  assert.equal(state.runs, 5, "a change does not wait for the periodic reconciliation");
  await addresses.stop();
  await clock.advance(600_000);
  assert.equal(state.runs, 5);
});

test("TunnelAddresses retries with backoff and never reconciles concurrently", async () => {
  const state = rig();
  const { addresses, clock } = state;
  state.fails = true;
  await sync(state);
  await clock.advance(0);
  await clock.advance(60_000);
  const early = state.runs;
  assert.ok(early >= 4 && early <= 8, String(early));
  await clock.advance(600_000);
  assert.ok(state.runs - early <= 21, String(state.runs - early));
  state.fails = false;
  await clock.advance(61_000);
  const settled = state.runs;
  await clock.advance(200_000);
  assert.equal(state.runs, settled);

  const gate = Promise.withResolvers<void>();
  state.gate = gate.promise;
  await state.stream.onUpdates([pool("10.2.0.0/16")]);
  await clock.advance(5000);
  assert.equal(state.runs, settled + 1);
  await state.stream.onUpdates([pool("10.3.0.0/16")]);
  await clock.advance(5000);
  assert.equal(state.runs, settled + 1);
  gate.resolve();
  await clock.advance(0);
  await clock.advance(5000);
  assert.equal(state.runs, settled + 2);
  await addresses.stop();
  await state.stream.onUpdates([pool("10.4.0.0/16")]);
  await clock.advance(5000);
  assert.equal(state.runs, settled + 2);
});
