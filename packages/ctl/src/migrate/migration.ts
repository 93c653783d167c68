import pMap from "p-map";
import { messageOf } from "@bulrush/base";
import { resourceIdOf } from "@bulrush/convert";
import { applyResource, datastoreCodeOf, type DatastoreWriter, isEquivalent } from "@bulrush/datastore";
import { BUILT_IN_TIERS, CALICO_V3, formatIssue, objectName, type Resource, validateResource } from "@bulrush/model";
import { inputError } from "../errors.ts";
import { typeName } from "../store/resource-types.ts";
import { WRITE_CONCURRENCY } from "../store/write-order.ts";
import { findUnsupportedReason, copyFor, type KindInventory, missingNamespaces, listInventory } from "./inventory.ts";
import { type Marker, readLock, writeLock } from "./marker.ts";

export interface MigrationOptions {
  readonly source: DatastoreWriter;
  readonly target: DatastoreWriter;
  readonly sourceName: string;
  readonly targetName: string;
  readonly signal: AbortSignal;
  /**
   * Allows migrating into a non-empty datastore. Resources that also exist in the source are replaced; the others are
   * kept.
   */
  readonly merge: boolean;
  /** Skips policies that the target datastore cannot store, instead of failing. */
  readonly skipUnsupported: boolean;
  /** Unlocks the source datastore after a successful migration. */
  readonly unlockSource: boolean;
  readonly newId: () => string;
  readonly nowMs: number;
  /** Receives human-readable progress messages. */
  readonly onProgress: (line: string) => Promise<void>;
}

export interface MigrationReport {
  readonly copied: Readonly<Record<string, number>>;
  readonly unchanged: number;
  /** Counts of resources that were not copied, by kind and reason. */
  readonly skipped: readonly { readonly kind: string; readonly count: number; readonly reason: string }[];
  /** Names of copied resources that read back differently because the target's server modified them. */
  readonly different: readonly string[];
}

const STAYS_LOCKED = "both datastores stay locked: rerun this command to resume, or use --abort to cancel";
/** Number of resources copied between progress messages. */
const PROGRESS_INTERVAL = 500;
/** Maximum number of resources listed in one error message. */
const MAX_LISTED = 20;

/**
 * Copies all resources from one datastore to another while both are locked:
 *
 * 1. Check, without writing, that the target is empty and can store the source's resources, and that they are valid.
 * 2. Lock the source and the target, then read and check the source again.
 * 3. Copy each kind and verify the copy.
 * 4. Unlock the target and, optionally, the source.
 *
 * The lock is `datastoreReady: false` in ClusterInformation plus a marker with the migration ID. After a failure, both
 * datastores stay locked and the next run resumes. Copying is idempotent.
 *
 * @throws CtlError CTL_INPUT if a check, a write or the verification fails.
 */
export async function migrate(options: MigrationOptions): Promise<MigrationReport> {
  const { source, target, sourceName, targetName, signal, onProgress } = options;
  const sourceLock = await readLock(source, signal);
  const targetLock = await readLock(target, signal);
  const isResumed = checkMarkers(sourceLock.marker, targetLock.marker);
  if (!isResumed && !options.merge) await checkEmpty(target, targetName, signal);
  await planMigration(options, "nothing was written");
  const id = sourceLock.marker?.id ?? options.newId();
  const startedAt = new Date(options.nowMs).toISOString();
  if (sourceLock.spec.datastoreReady === false && sourceLock.marker === undefined)
    await onProgress(`${sourceName} was already locked by another client`);
  const marker = (role: Marker["role"], peer: string): Marker => ({ id, role, peer, startedAt });
  await onProgress(
    `${isResumed ? "Resuming migration" : "Starting migration"}: ${sourceName} and ${targetName} are locked`,
  );
  await writeLock(source, { datastoreReady: false }, marker("source", targetName), signal);
  await writeLock(target, { datastoreReady: false }, marker("target", sourceName), signal);
  // Read the source datastore again, because it may have changed after the preflight check and before it was locked.
  const { supported, skipped } = await planMigration(options, STAYS_LOCKED);
  const { copied, unchanged } = await copyAll(supported, options, skipped);
  const different = await verifyCopy(supported, options);
  const { datastoreReady: _, ...spec } = sourceLock.spec;
  await writeLock(target, { ...spec, datastoreReady: true }, undefined, signal);
  await onProgress(`${targetName} is unlocked`);
  await writeLock(source, { datastoreReady: options.unlockSource }, undefined, signal);
  if (options.unlockSource) await onProgress(`${sourceName} is unlocked`);
  else await onProgress(`${sourceName} stays locked to prevent writes to the old datastore`);
  return { copied, unchanged, skipped, different };
}

/** Aborts a migration by unlocking the source datastore. The target stays locked and keeps the copied resources. */
export async function abortMigration(options: Pick<MigrationOptions, "source" | "signal">): Promise<void> {
  const { marker } = await readLock(options.source, options.signal);
  if (marker?.role !== "source") throw inputError("Cannot abort: no migration is in progress on the source");
  await writeLock(options.source, { datastoreReady: true }, undefined, options.signal);
}

/**
 * Returns whether the source and target datastores record the same unfinished migration. Throws if the target belongs
 * to another migration.
 */
function checkMarkers(source: Marker | undefined, target: Marker | undefined): boolean {
  if (target === undefined) return false;
  if (target.role === "target" && target.id === source?.id) return true;
  const since = `since ${target.startedAt}`;
  throw inputError(
    `The target is part of another migration ${since}, with ${target.peer}: finish or abort that migration first`,
  );
}

async function checkEmpty(target: DatastoreWriter, name: string, signal: AbortSignal): Promise<void> {
  const readErrors = new Set<string>();
  const counts: string[] = [];
  for (const { type, resources } of await listInventory(target, signal, (message) => readErrors.add(message))) {
    const count = resources.filter((resource) => !isBuiltIn(resource, target.type)).length;
    if (count > 0) counts.push(`${count} ${typeName(type)}`);
  }
  if (readErrors.size > 0) counts.push(`${readErrors.size} malformed objects`);
  if (counts.length === 0) return;
  const hint = "--merge replaces resources that exist in both datastores and keeps the others";
  throw inputError(`${name} is not empty: it has ${counts.join(", ")}; ${hint}`);
}

/**
 * Returns whether a resource is built in or managed by Kubernetes. A migration's target datastore counts as empty if it
 * has only such resources.
 */
function isBuiltIn(resource: Resource, target: DatastoreWriter["type"]): boolean {
  const { apiVersion, kind, metadata } = resource;
  if (kind === "Tier") return Object.hasOwn(BUILT_IN_TIERS, metadata.name);
  if (copyFor(resource, target) === undefined) return true;
  return target === "kubernetes" && (apiVersion !== CALICO_V3 || kind === "Node");
}

function copiesFor(inventory: readonly KindInventory[], target: DatastoreWriter["type"]): readonly KindInventory[] {
  return inventory
    .map(({ type, resources }) => ({
      type,
      resources: resources.map((resource) => copyFor(resource, target)).filter((copy) => copy !== undefined),
    }))
    .filter(({ resources }) => resources.length > 0);
}

/** Validates all resources up front, so that the target does not reject one partway through the copy. */
function checkValid(copies: readonly KindInventory[], state: string): void {
  const invalid: string[] = [];
  for (const { type, resources } of copies) {
    for (const resource of resources) {
      // Calico's IPAM handle names in etcd can contain uppercase letters, so validate their Kubernetes form.
      const checked = type.kind === "IPAMHandle" ? copyFor(resource, "kubernetes") : resource;
      const [issue] = validateResource(checked ?? resource);
      if (issue !== undefined) invalid.push(`${displayName(resource)}: ${formatIssue(issue)}`);
    }
  }
  if (invalid.length > 0)
    throw inputError(`The source datastore contains invalid resources; ${state}:\n${formatList(invalid)}`);
}

interface MigrationPlan {
  readonly supported: readonly KindInventory[];
  readonly skipped: Skipped[];
}

type Skipped = MigrationReport["skipped"][number];

/**
 * Reads and checks the source datastore, and returns the resources to copy. `state` is text for error messages that
 * says whether the datastores are locked.
 */
async function planMigration(options: MigrationOptions, state: string): Promise<MigrationPlan> {
  const { source, target, targetName, signal } = options;
  const readErrors = new Set<string>();
  const inventory = await listInventory(source, signal, (message) => readErrors.add(message));
  // Skipping a malformed policy would allow the traffic that it denies, so the migration must fail.
  if (readErrors.size > 0)
    throw inputError(`The source datastore contains malformed data; ${state}:\n${formatList([...readErrors])}`);
  const copies = copiesFor(inventory, target.type);
  checkValid(copies, state);
  const plan = await partitionBySupport(copies, options, state);
  const missing = await missingNamespaces(target, plan.supported, signal);
  if (missing.length > 0)
    throw inputError(`${targetName} has no namespace ${missing.join(", ")}: create it first; ${state}`);
  return plan;
}

async function partitionBySupport(
  copies: readonly KindInventory[],
  options: MigrationOptions,
  state: string,
): Promise<MigrationPlan> {
  const supported: KindInventory[] = [];
  const skipped: Skipped[] = [];
  const lost: string[] = [];
  for (const kind of copies) {
    const reason = await findUnsupportedReason(options.target, kind, options.signal);
    if (reason === undefined) {
      supported.push(kind);
      continue;
    }
    const count = kind.resources.length;
    skipped.push({ kind: typeName(kind.type), count, reason });
    if (kind.type.kind.endsWith("NetworkPolicy")) lost.push(`${count} ${typeName(kind.type)} (${reason})`);
  }
  if (lost.length > 0 && !options.skipUnsupported) {
    const message = `Policies would be lost: ${lost.join(", ")}; ${state}`;
    throw inputError(`${message}; use --skip-unsupported to continue without them`);
  }
  return { supported, skipped };
}

/**
 * Writes the resources to the target datastore. If the target is Kubernetes, a Calico Node without a matching
 * Kubernetes Node is recorded in `skipped` instead.
 */
async function copyAll(
  kinds: readonly KindInventory[],
  { target, signal, onProgress }: MigrationOptions,
  skipped: Skipped[],
): Promise<Pick<MigrationReport, "copied" | "unchanged">> {
  const copied: Record<string, number> = {};
  let unchanged = 0;
  for (const { type, resources } of kinds) {
    const name = typeName(type);
    const failures: string[] = [];
    let done = 0;
    let written = 0;
    let missing = 0;
    await pMap(
      resources,
      async (resource) => {
        try {
          if ((await applyResource(target, resource, signal)).action === "unchanged") unchanged++;
          else written++;
        } catch (error) {
          if (isMissingKubernetesNode(resource, target, error)) missing++;
          else failures.push(`${displayName(resource)}: ${messageOf(error)}`);
        }
        if (++done % PROGRESS_INTERVAL === 0) await onProgress(`${name}: ${done} of ${resources.length}`);
      },
      { concurrency: WRITE_CONCURRENCY },
    );
    if (failures.length > 0) {
      throw inputError(`${failures.length} ${name} could not be written; ${STAYS_LOCKED}:\n${formatList(failures)}`);
    }
    if (written > 0) copied[name] = written;
    if (missing > 0) skipped.push({ kind: name, count: missing, reason: "Kubernetes has no such node" });
    await onProgress(`${name}: ${done} of ${resources.length} done, ${written} written`);
  }
  return { copied, unchanged };
}

/** Returns whether a write failed because the Node does not exist in Kubernetes, where Calico cannot create nodes. */
function isMissingKubernetesNode({ kind }: Resource, target: DatastoreWriter, error: unknown): boolean {
  const code = datastoreCodeOf(error);
  const isRefused = code === "DATASTORE_NOT_SUPPORTED" || code === "DATASTORE_NOT_FOUND";
  return kind === "Node" && target.type === "kubernetes" && isRefused;
}

/** Reads back the copied resources and returns the names of any that differ. Throws if a resource is missing. */
async function verifyCopy(
  kinds: readonly KindInventory[],
  { target, signal }: MigrationOptions,
): Promise<readonly string[]> {
  const different: string[] = [];
  const missing: string[] = [];
  for (const { type, resources } of kinds) {
    if (type.kind === "Node" && target.type === "kubernetes") continue;
    const present = new Map<string, Resource>();
    for await (const page of target.list(type, signal))
      for (const { resource } of page) present.set(displayName(resource), resource);
    for (const resource of resources) {
      const found = present.get(displayName(resource));
      if (found === undefined) missing.push(displayName(resource));
      else if (!isEquivalent(found, resource)) different.push(displayName(resource));
    }
  }
  if (missing.length === 0) return different;
  const message = `${missing.length} resources are missing from the target after copying; both datastores stay locked`;
  throw inputError(`${message}:\n${formatList(missing)}`);
}

function displayName(resource: Resource): string {
  return objectName(resourceIdOf(resource));
}

/** Formats an indented list, truncated with a count of the omitted entries. */
function formatList(lines: readonly string[]): string {
  const more = lines.length - MAX_LISTED;
  return [...lines.slice(0, MAX_LISTED), ...(more > 0 ? [`and ${more} more`] : [])]
    .map((line) => `  ${line}`)
    .join("\n");
}
