import { type Clock, sleep } from "@bulrush/base";
import { resourceIdOf } from "@bulrush/convert";
import { BUILT_IN_TIERS, CALICO_V3, autoCreateChoiceOf, type Resource } from "@bulrush/model";
import type { DatastoreWriter } from "../api/writer.ts";
import { datastoreCodeOf } from "../api/errors.ts";
import { isAutoCreateSafe, withAutoCreateRecord } from "./auto-create.ts";
import { CLUSTER_INFORMATION_ID, type ClusterAttributes, nextClusterInformation } from "./cluster-information.ts";

/** Options for {@link ensureInitialized}. */
export interface InitializeOptions extends ClusterAttributes {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Returns a new cluster GUID of 32 random hex digits. */
  readonly newGuid: () => string;
}

/** The delay before retrying a write that conflicted. */
const CONFLICT_RETRY_MS = 1000;
const REFUSALS: ReadonlySet<string> = new Set(["DATASTORE_UNAUTHORIZED", "DATASTORE_INVALID"]);

/**
 * Ensures that the ClusterInformation `default` (see {@link nextClusterInformation}) and the three built-in tiers
 * exist. On Kubernetes, adds `kdd` to the cluster type. Records once whether to honor `autoCreate`. Resources that are
 * up to date are not written. Conflicts are retried every second until the signal aborts.
 *
 * @throws The first error, after all resources have been attempted. Permission errors for tiers are ignored.
 */
export async function ensureInitialized(writer: DatastoreWriter, options: InitializeOptions): Promise<void> {
  const errors: unknown[] = [];
  const record = (error: unknown): void => void errors.push(error);
  await ensureClusterInformation(writer, options).catch(record);
  for (const [name, spec] of Object.entries(BUILT_IN_TIERS)) {
    const tier: Resource = { apiVersion: CALICO_V3, kind: "Tier", metadata: { name }, spec };
    await ensureTier(writer, tier, options.signal).catch(record);
  }
  if (errors.length > 0) throw errors[0];
  await annotate(() => recordAutoCreate(writer, options.signal), options);
  await annotate(async () => writer.recordApiGroup?.(options.signal), options);
}

async function recordAutoCreate(writer: DatastoreWriter, signal: AbortSignal): Promise<void> {
  const stored = await writer.get(CLUSTER_INFORMATION_ID, signal);
  if (stored === undefined) return;
  const decided = await withDecision(stored.resource, writer, signal);
  if (decided !== stored.resource) await writer.update(decided, stored.revision, signal);
}

/**
 * Adds the record of whether to honor `autoCreate`. Returns `information` itself if it has one, or if reading the
 * configuration is refused. A new ClusterInformation does not imply a new cluster: the rest may have been restored.
 */
async function withDecision(information: Resource, writer: DatastoreWriter, signal: AbortSignal): Promise<Resource> {
  if (autoCreateChoiceOf(information) !== undefined) return information;
  try {
    return withAutoCreateRecord(information, await isAutoCreateSafe(writer, signal));
  } catch (error) {
    if (REFUSALS.has(datastoreCodeOf(error))) return information;
    throw error;
  }
}

/** Runs a write to the annotations of the ClusterInformation until it does not conflict. A refusal is not an error. */
async function annotate(write: () => Promise<void>, { clock, signal }: InitializeOptions): Promise<void> {
  for (;;) {
    try {
      return await write();
    } catch (error) {
      // Calico's admission rules may reserve its ClusterInformation for its own components.
      if (REFUSALS.has(datastoreCodeOf(error))) return;
      if (datastoreCodeOf(error) !== "DATASTORE_CONFLICT") throw error;
      await sleep(clock, CONFLICT_RETRY_MS, signal);
    }
  }
}

async function ensureClusterInformation(writer: DatastoreWriter, options: InitializeOptions): Promise<void> {
  const { clock, signal, newGuid, version } = options;
  const clusterType = writer.type === "kubernetes" ? `${options.clusterType},kdd` : options.clusterType;
  for (;;) {
    try {
      const existing = await writer.get(CLUSTER_INFORMATION_ID, signal);
      const next = nextClusterInformation(existing?.resource, { version, clusterType }, newGuid);
      if (next === undefined) return;
      const written = await withDecision(next, writer, signal);
      if (existing === undefined) await writer.create(written, signal);
      else await writer.update(written, existing.revision, signal);
      return;
    } catch (error) {
      const code = datastoreCodeOf(error);
      if (code !== "DATASTORE_CONFLICT" && code !== "DATASTORE_ALREADY_EXISTS") throw error;
      await sleep(clock, CONFLICT_RETRY_MS, signal);
    }
  }
}

async function ensureTier(writer: DatastoreWriter, tier: Resource, signal: AbortSignal): Promise<void> {
  try {
    if ((await writer.get(resourceIdOf(tier), signal)) === undefined) await writer.create(tier, signal);
  } catch (error) {
    const code = datastoreCodeOf(error);
    if (code !== "DATASTORE_ALREADY_EXISTS" && code !== "DATASTORE_UNAUTHORIZED") throw error;
  }
}
