/**
 * Child process that runs the syncers for the datastore-churn scenario. Its only argument is {@link SyncerSettings} as
 * JSON, and it exchanges {@link FromSyncers} and {@link ToSyncers} messages over IPC. It needs `--expose-gc` to measure
 * retained memory.
 */
import { assert, seededRandom, systemClock } from "@bulrush/base";
import { createSyncer, openDatastore } from "@bulrush/datastore";
import { CALICO_V3 } from "@bulrush/model";
import { hashValue } from "@bulrush/proto";
import { contentsOf } from "../../harness/lab/contents.ts";
import type { FromSyncers, SyncerSettings, ToSyncers, TransportedUpdate } from "./messages.ts";
import { parseMark } from "./objects.ts";

const settings = JSON.parse(process.argv[2] ?? "") as SyncerSettings;
const clock = systemClock({ keepAlive: true });
const random = seededRandom(settings.seed);

/** Sends an IPC message and resolves once it is written, so that a slow parent applies backpressure to the syncers. */
function send(message: FromSyncers): Promise<void> {
  return new Promise((resolve) => {
    assert(process.send !== undefined, "This program must be started by the datastore-churn scenario");
    process.send(message, undefined, undefined, () => resolve());
  });
}

const driver = await openDatastore(
  {
    type: "kubernetes",
    kubeconfig: [settings.kubeconfig],
    server: settings.server,
    apiGroup: CALICO_V3,
    qps: 200,
    watchIdleTimeoutMs: settings.watchIdleTimeoutMs,
  },
  { clock, random },
);
const syncers = settings.syncers.map((type, syncer) =>
  createSyncer(type, {
    driver,
    clock,
    callbacks: {
      onStatusUpdated: (status) => send({ type: "status", syncer, status }),
      onUpdates: (updates) => {
        const serialized = updates.map(({ path, type: updateType, value }): TransportedUpdate => {
          if (value === undefined) return [path, updateType];
          const contents = contentsOf(value);
          const hash = Buffer.from(hashValue(path, contents), "latin1").toString("hex");
          return [path, updateType, hash, parseMark(JSON.stringify(contents, mapsAsObjects))];
        });
        return send({ type: "updates", syncer, updates: serialized });
      },
    },
  }),
);

function mapsAsObjects(_name: string, value: unknown): unknown {
  return value instanceof Map ? Object.fromEntries(value) : value;
}

process.on("message", (message: ToSyncers) => {
  switch (message.type) {
    case "memory": {
      assert(globalThis.gc !== undefined, "Run with --expose-gc");
      // Collect garbage twice, because finalizers from the first pass can release more objects.
      globalThis.gc();
      globalThis.gc();
      const { heapUsed, external, rss } = process.memoryUsage();
      void send({ type: "memory", memory: { heapBytes: heapUsed + external, rssBytes: rss } });
      return;
    }
    case "report": {
      const reports = syncers.map((syncer) =>
        syncer
          .report()
          .filter(({ reason }) => reason !== undefined)
          .map(({ kind, status, reason }) => `${kind} ${status}: ${reason}`),
      );
      void send({ type: "report", reports });
      return;
    }
    case "stop":
      void Promise.all(syncers.map((syncer) => syncer.stop()))
        .then(() => driver.close())
        .then(() => process.disconnect());
  }
});
// Exit when the IPC channel closes, so that this process never outlives the scenario.
process.on("disconnect", () => process.exit(0));
for (const syncer of syncers) syncer.start();
