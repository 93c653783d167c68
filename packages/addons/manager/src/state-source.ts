import { hostname } from "node:os";
import { copyString, messageOf, sleep } from "@bulrush/base";
import { createWireValidator, ValueInterner } from "@bulrush/convert";
import { createSyncer, openDatastore } from "@bulrush/datastore";
import type { SyncStatus, Update, WorkloadEndpoint } from "@bulrush/model";
import { MANAGER_INFO } from "@bulrush/proto";
import { programVersion } from "@bulrush/runtime";
import { createSyncClient } from "@bulrush/sync-client";
import type { ClusterStore } from "./cluster-state.ts";
import type { Context } from "./context.ts";
import type { TyphaLink } from "./typha/typha-link.ts";

/** Fills a `ClusterStore`, and retries every failure. */
export interface StateSource {
  /** Returns the last reason for which the source could not be read. */
  lastError(): string | undefined;
  stop(): Promise<void>;
}

const RETRY_MS = 1000;

/** Starts reading Typha's full stream. */
export function followTypha(
  { clock, random, logger, signal }: Context,
  { servers, tls }: TyphaLink,
  store: ClusterStore,
): StateSource {
  const validate = createWireValidator(({ path }) => logger.warn("Received an invalid value from Typha", { path }));
  // A snapshot has the replicas of a workload far apart.
  const interner = new ValueInterner(1 << 17);
  let status: SyncStatus = "wait-for-ready";
  const report = (): void => {
    const { phase, mayMissPods } = client.state();
    store.onStatusUpdated(status === "in-sync" && (phase !== "streaming" || mayMissPods) ? "resync" : status);
  };
  const client = createSyncClient({
    ...(tls && { tls }),
    servers,
    // The agent of this host has the plain name.
    hostname: `${hostname()}/manager`,
    info: MANAGER_INFO,
    programVersion: programVersion(),
    syncer: "felix",
    clock,
    random,
    logger,
    onStateChange: report,
    callbacks: {
      onUpdates: (updates) => store.onUpdates(validate(updates).map((update) => compact(update, interner))),
      onStatusUpdated(next) {
        status = next;
        report();
      },
    },
  });
  client.start();
  // A ping can change `mayMissPods`, and causes no callback.
  const poll = (): void => {
    report();
    if (!signal.aborted) clock.after(RETRY_MS, poll);
  };
  poll();
  return { lastError: () => client.state().lastError?.message, stop: () => client.stop() };
}

/** Shares what the pods of a workload have in common, as the datastore's converter does. Decoding makes copies. */
export function compact(update: Update, interner: ValueInterner): Update {
  const { key } = update;
  if (key.type !== "WorkloadEndpoint" || update.value === undefined) return update;
  const { text } = interner;
  const value = { ...(update.value as WorkloadEndpoint) };
  value.profile_ids &&= interner.plain(value.profile_ids);
  // A decoded string can be a slice that keeps its neighbors in the message alive.
  value.name &&= copyString(value.name);
  value.ipv4_nets &&= value.ipv4_nets.map(copyString);
  value.ipv6_nets &&= interner.plain(value.ipv6_nets.map(copyString));
  value.ports &&= interner.plain(value.ports);
  value.generate_name &&= text(value.generate_name);
  value.labels &&= interner.map(new Map(value.labels.entries().map(([name, label]) => [text(name), text(label)])));
  return { ...update, key: { ...key, hostname: text(key.hostname) }, value };
}

/** Starts reading the datastore. */
export function followDatastore({ datastore, clock, logger, signal }: Context, store: ClusterStore): StateSource {
  let lastError: string | undefined;
  /** Resolves with a function that stops the syncer, or with undefined if the manager stops first. */
  async function open(): Promise<(() => Promise<void>) | undefined> {
    while (!signal.aborted) {
      try {
        const driver = await openDatastore(datastore, { clock, logger });
        const syncer = createSyncer("felix", { driver, clock, logger, budget: datastore.budget, callbacks: store });
        syncer.start();
        lastError = undefined;
        return () => syncer.stop().finally(() => driver.close());
      } catch (error) {
        if (messageOf(error) !== lastError) logger.error("Failed to open the datastore; retrying", { error });
        lastError = messageOf(error);
        await sleep(clock, RETRY_MS, signal).catch(() => {});
      }
    }
    return undefined;
  }
  const opened = open();
  return { lastError: () => lastError, stop: async () => (await opened)?.() };
}
