/** Reads a live cluster for every command that evaluates policy, as far as the user's rights reach. */
import { readWorkload, type RepositoryResource } from "@bulrush/analysis/repository";
import { getOrInsert, pushAll, setOrDelete, systemClock } from "@bulrush/base";
import { resourceInEffect } from "@bulrush/convert";
import {
  createSyncer,
  type DatastoreConfig,
  type DatastoreWriter,
  openDatastore,
  openDatastoreWriter,
} from "@bulrush/datastore";
import {
  applyDefaults,
  type HostEndpointSettings,
  type KindInfo,
  KINDS,
  type Resource,
  stateInEffect,
  type Update,
} from "@bulrush/model";
import type { CommandIo } from "../cli/io.ts";
import { withProgress } from "../cli/progress.ts";
import { reportNotes } from "../cli/report.ts";
import { Access, type Unread } from "../cluster/access.ts";
import { inputError } from "../errors.ts";
import { listCollection } from "../preflight/read-cluster.ts";
import { findDatastore } from "../standalone/find-host.ts";
import { withCommandRate } from "../store/with-writer.ts";
import { affectsEnforcement, NO_FILE, reportProblems } from "./manifests.ts";
import { rollbackNotes } from "./repository.ts";
import { isDerived, type ListVisible, visibleDriver } from "./visible-driver.ts";

/** Time to read the whole datastore, after which the command fails. */
const TIMEOUT_MS = 600_000;
/** The kinds on which a verdict depends. */
const RELEVANT =
  /Policy$|NetworkSet$|Endpoint|^(?:Tier|Profile|Namespace|Node|Pod|IPPool|FelixConfiguration)$|^Service/;
const CONTROLLERS = { Deployment: "apps", StatefulSet: "apps", DaemonSet: "apps", CronJob: "batch", Job: "batch" };

interface LiveOptions {
  /** The namespaces to read if the user may not read all. Without any, the command needs the whole cluster. */
  readonly namespaces?: readonly string[];
  /** Also returns the stored objects, and a stand-in Pod for each controller. They take much more memory than the keys. */
  readonly withResources?: boolean;
}

interface Snapshot {
  readonly updates: readonly Update[];
  readonly hostEndpointSettings: HostEndpointSettings | undefined;
  readonly hasUnreadableFiles: boolean;
}

/** A `ClusterState` of a datastore. */
interface LiveState extends Snapshot {
  readonly resources: readonly RepositoryResource[];
  readonly problems: readonly [];
  readonly unread: Unread | undefined;
}

/**
 * Reads a snapshot of the configured datastore through the Felix syncer, and prints its problems.
 *
 * @throws A coded error at once if the user lacks a right that the command needs, or CTL_INPUT after ten minutes.
 */
export async function readLiveState(io: CommandIo, options: LiveOptions = {}): Promise<LiveState> {
  const { namespaces = [], withResources = false } = options;
  const config = withCommandRate(await findDatastore(io));
  const access = new Access(namespaces);
  const done = new AbortController();
  const lists = new Map<KindInfo, Promise<readonly Resource[]>>();
  let writer: Promise<DatastoreWriter> | undefined;
  const listVisible: ListVisible = (type) =>
    getOrInsert(lists, type, async () => {
      writer ??= openDatastoreWriter(config, { clock: systemClock({ keepAlive: true }) });
      const stored = await access.listStored(await writer, type, done.signal);
      return stored.map(({ resource }) => applyDefaults(resource));
    });
  try {
    const resources = withResources ? await readResources(config, listVisible, access) : [];
    const snapshot = await readSnapshot(config, namespaces.length > 0 ? listVisible : undefined, io);
    return { ...snapshot, resources, problems: [], unread: access.unread };
  } finally {
    done.abort();
    await (await writer)?.close();
  }
}

async function readSnapshot(
  config: DatastoreConfig,
  listVisible: ListVisible | undefined,
  io: CommandIo,
): Promise<Snapshot> {
  const clock = systemClock({ keepAlive: true });
  const driver = await openDatastore(config, { clock });
  const updatesByPath = new Map<string, Update>();
  const inSync = Promise.withResolvers<void>();
  const syncer = createSyncer("felix", {
    driver: visibleDriver(driver, listVisible, inSync.reject),
    clock,
    budget: config.budget,
    callbacks: {
      onUpdates(updates) {
        for (const update of updates)
          setOrDelete(updatesByPath, update.path, update.value === undefined ? undefined : update);
      },
      onStatusUpdated(status) {
        if (status === "in-sync") inSync.resolve();
      },
    },
  });
  const reasons = (): string[] =>
    syncer.report().flatMap(({ kind, reason }) => (reason === undefined ? [] : [`${kind}: ${reason}`]));
  const describe = (): string => `Reading the datastore: ${updatesByPath.size} keys so far. ${reasons()[0] ?? ""}`;
  const cancel = clock.after(TIMEOUT_MS, () => {
    inSync.reject(inputError(`Timed out reading the datastore after ${TIMEOUT_MS / 1000} s. ${reasons().join("; ")}`));
  });
  try {
    syncer.start();
    await withProgress(io.err, clock, describe, inSync.promise);
    // The syncer reports each invalid resource, but never sees a file that has no readable one.
    const unreadable = driver.problems().filter(({ severity, name }) => severity === "error" && name === undefined);
    await reportProblems([...unreadable, ...syncer.problems().filter(affectsEnforcement)], io);
    const updates = [...updatesByPath.values()];
    const nowMs = clock.nowMs();
    await reportNotes(rollbackNotes(updates, nowMs), io);
    const hostEndpointSettings = syncer.hostEndpointSettings();
    return { updates: stateInEffect(updates, nowMs), hostEndpointSettings, hasUnreadableFiles: unreadable.length > 0 };
  } finally {
    cancel();
    await syncer.stop();
    await driver.close();
  }
}

async function readResources(
  config: DatastoreConfig,
  listVisible: ListVisible,
  access: Access,
): Promise<RepositoryResource[]> {
  const found: RepositoryResource[] = [];
  for (const type of KINDS) {
    if (!RELEVANT.test(type.kind) || (config.type === "kubernetes" && isDerived(type))) continue;
    for (const stored of await listVisible(type))
      found.push({ resource: resourceInEffect(stored, Date.now()) ?? stored, source: NO_FILE });
  }
  if (config.type !== "kubernetes") return found;
  for (const [kind, group] of Object.entries(CONTROLLERS)) {
    const collection = { apiVersion: `${group}/v1`, plural: `${kind.toLowerCase()}s` };
    const list = (namespace?: string): Promise<object[]> =>
      listCollection(config, { ...collection, ...(namespace && { namespace }) });
    for (const item of await access.list(kind, list)) {
      const document = { value: { ...item, kind }, position: NO_FILE, lineOf: () => 0 };
      pushAll(found, readWorkload(document, undefined).resources);
    }
  }
  return found;
}
