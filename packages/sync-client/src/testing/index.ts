import { systemClock } from "@bulrush/base";
import { testRandom } from "@bulrush/testkit";
import { createSyncClient, type SyncClient, type SyncClientOptions } from "../index.ts";

export { AckTracker } from "../ack-tracker.ts";
export { DedupeBuffer } from "../dedupe-buffer.ts";
export { ServiceServers } from "../discovery/service-servers.ts";
export { sliceFeed } from "../discovery/slice-feed.ts";
export { Session } from "../session.ts";
export { ScriptedServer } from "./scripted-server.ts";

type Options = Partial<Omit<SyncClientOptions, "callbacks">> & Pick<SyncClientOptions, "servers">;

/** Starts a client of the felix stream. By default, it discards updates and acknowledges them. The caller stops it. */
export function startTestClient(options: Options, callbacks: Partial<SyncClientOptions["callbacks"]> = {}): SyncClient {
  const client: SyncClient = createSyncClient({
    hostname: "test-client",
    info: "test",
    syncer: "felix",
    clock: systemClock({ keepAlive: true }),
    random: testRandom,
    ...options,
    callbacks: { onUpdates() {}, onStatusUpdated() {}, onSequence: (sequence) => client.ack(sequence), ...callbacks },
  });
  client.start();
  return client;
}
