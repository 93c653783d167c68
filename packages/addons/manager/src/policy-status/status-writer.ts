import { type Clock, hasCode, messageOf, must, putRecent } from "@bulrush/base";
import { isDecimalRevision } from "@bulrush/proto";
import type { PolicyKind } from "@bulrush/model";
import { ANY_NAMESPACE, type PolicyStatus, RolloutAssessment } from "@bulrush/fleet";
import type { Rollout } from "@bulrush/proto/admin";

/** A stored policy. */
export interface PolicyObject {
  readonly kind: PolicyKind;
  readonly namespace: string;
  /** The key path, and the `objectName` by which agents know the policy. */
  readonly path: string;
  readonly name: string;
  readonly uid: string;
  readonly generation: number;
  readonly revision: string;
  /** Changes with everything that can affect enforcement, and not with the status. */
  readonly version: string;
  readonly hasDeadline: boolean;
  /** True if the status is an Event. `mayHaveExpired` is then true if the policy is older than an Event's lifetime. */
  readonly expires: boolean;
  readonly mayHaveExpired: boolean;
  /** The status that was found with the policy. `atMs` is the Unix time of an Event. */
  readonly stored: Written | undefined;
  write(status: PolicyStatus): Promise<unknown>;
}

interface Written {
  readonly message: string;
  readonly reason?: PolicyStatus["reason"];
  readonly atMs: number;
}

/** The progress of one version of a policy. Times are Unix milliseconds. */
interface Entry {
  policy: PolicyObject;
  /** The first revision at which the writer saw this version. */
  readonly firstRevision: string;
  /** When the version was written by its author, or undefined if that was before the writer started. */
  readonly changedAtMs: number | undefined;
  written: Written | undefined;
  writes: number;
  /** How often someone else has changed or removed the status of this version. */
  readonly overwrites: number;
  /** True once the version was reported as enforced. Nodes that come and go then cause no writes. */
  isSettled: boolean;
  /** The latest message, and since when it has been the same. */
  observed: { readonly message: string; readonly sinceMs: number };
  dueMs: number;
  /** Set while the status needs a write for which the manager lacks the permission. */
  denial: string | undefined;
}

export interface StatusWriterOptions {
  readonly clock: Clock;
  /** Asks every replica about these key paths. Never rejects; a replica that does not respond is undefined. */
  readonly observe: (paths: readonly string[]) => Promise<readonly (Rollout | undefined)[]>;
  readonly warn: (error: unknown) => void;
  /** Called at each tick with the missing permission that keeps a status from being written, or undefined. */
  readonly report: (denial: string | undefined) => void;
}

/** The interval at which `tick` is called, and the limits per tick. One namespace gets at most half of each. */
export const TICK_MS = 200;
/** Policies checked in one round, shared fairly between namespaces. The rest wait for a later round. */
const MAX_CHECKS = 1000;
/** Concurrent status writes, of which one namespace may use half. The rest wait for a later round. */
const MAX_WRITES = 20;
/** Namespaces whose last status write is remembered for fair sharing. Beyond this number, the oldest is evicted. */
const MAX_NAMESPACES = 10_000;
/** Interval at which Typha is asked for new problems while no policy is due. */
const IDLE_MS = 1000;
/** The same while every policy is settled. Each request costs a TLS handshake, which is most of an idle Typha's work. */
const SETTLED_MS = 5000;
/**
 * Longest delay before an unsettled policy is checked again. Below this limit, the delay is a tenth of the time for
 * which the status has not changed.
 */
const MAX_RECHECK_MS = 10_000;
/** How long a change may roll out before its progress is written. Most changes then need one write. */
const ROLLOUT_MS = 1200;
/** How long any later inconclusive status must last, so that a restart of Typha or an agent causes no writes. */
const STABLE_MS = 10_000;
/** Minimum interval between writes that only update the nodes, after the first such write. */
const UPDATE_MS = 300_000;
/** An Event is rewritten at this interval until its policy is settled, so that it does not expire. */
const REFRESH_MS = 1_200_000;
const RETRY_MS = 10_000;

/**
 * Decides when the status of each policy is checked and written. It holds one entry per policy and nothing per node.
 *
 * Invariant: `#active` has every entry that is not settled, and the settled entries that must be checked again.
 */
export class StatusWriter {
  readonly #options: StatusWriterOptions;
  /** These three collections are keyed by the policy's `name`. `#writing` has the writes in flight. */
  readonly #entries = new Map<string, Entry>();
  readonly #active = new Map<string, Entry>();
  readonly #writing = new Map<string, Entry>();
  readonly #servedAtMs = new Map<string, number>();
  #previous: RolloutAssessment | undefined;
  #observedAtMs = 0;

  constructor(options: StatusWriterOptions) {
    this.#options = options;
  }

  /** Replaces the policies of a kind. On the first list, a stored status counts as written by this writer. */
  replace(kind: PolicyKind, policies: readonly PolicyObject[], isFirst: boolean): void {
    const names = new Set(policies.map(({ name }) => name));
    for (const { policy } of this.#entries.values())
      if (policy.kind === kind && !names.has(policy.name)) this.delete(policy);
    for (const policy of policies) this.set(policy, isFirst);
  }

  set(policy: PolicyObject, isRestored = false): void {
    const { name, stored } = policy;
    const known = this.#entries.get(name);
    // Someone else may have changed or removed a status that is part of the object.
    const isIntact = policy.expires || this.#writing.has(name) || stored?.message === known?.written?.message;
    if (known?.policy.version === policy.version && isIntact) {
      known.policy = policy;
      return;
    }
    const nowMs = this.#options.clock.nowMs();
    // The Event of a problem never expires, so an old policy without an Event had none.
    const wasEnforced = stored
      ? new RegExp(`^Enforced on ([1-9]\\d*) of \\1 nodes? \\(generation ${policy.generation}\\)$`).test(stored.message)
      : policy.mayHaveExpired;
    const overwrites = known?.policy.version === policy.version ? known.overwrites + 1 : 0;
    const entry: Entry = {
      policy,
      firstRevision: policy.revision,
      changedAtMs: isRestored ? undefined : nowMs,
      written: policy.expires && known?.policy.uid === policy.uid ? known.written : stored,
      writes: 0,
      overwrites,
      isSettled: isRestored && wasEnforced && !policy.hasDeadline,
      observed: { message: "", sinceMs: nowMs },
      // A controller that owns the object may undo each write at once.
      dueMs: overwrites > 1 ? nowMs + Math.min(REFRESH_MS, TICK_MS * 4 ** overwrites) : 0,
      denial: undefined,
    };
    this.#entries.set(name, entry);
    this.#active.set(name, entry);
  }

  delete({ name }: PolicyObject): void {
    this.#entries.delete(name);
    this.#active.delete(name);
  }

  /** Checks the policies that are due, and starts the writes that they need. Calls must not overlap. */
  async tick(): Promise<void> {
    const { clock, observe, report } = this.#options;
    report(this.#active.values().find(({ denial }) => denial !== undefined)?.denial);
    const startMs = clock.nowMs();
    const due = this.#active
      .values()
      .filter(({ policy, dueMs }) => dueMs <= startMs && !this.#writing.has(policy.name));
    const checked = fairShare([...due], MAX_CHECKS, this.#servedAtMs);
    const intervalMs = this.#active.size === 0 ? SETTLED_MS : IDLE_MS;
    if (checked.length === 0 && Math.abs(startMs - this.#observedAtMs) < intervalMs) return;
    this.#observedAtMs = startMs;
    const replicas = await observe(checked.map(({ policy }) => policy.path));
    const assessment = new RolloutAssessment(replicas);
    const statuses = new Map<Entry, PolicyStatus>();
    for (const entry of checked) {
      const { path, name, generation, revision } = entry.policy;
      if (this.#entries.get(name) !== entry) continue;
      const versions = replicas.map((replica) => {
        const served = replica?.policies[path];
        return served && isInRange(served.revision, entry.firstRevision, revision) ? served : undefined;
      });
      const nowMs = clock.nowMs();
      const found = assessment.statusOf(name, versions, nowMs);
      const status = { ...found, message: `${found.message} (generation ${generation})` };
      if (this.#needsWrite(entry, status, nowMs)) statuses.set(entry, status);
      else entry.denial = undefined;
    }
    const selected = fairShare([...statuses.keys()], MAX_WRITES, this.#servedAtMs);
    for (const entry of selected)
      if (this.#hasWriteSlot(entry.policy.namespace)) void this.#write(entry, must(statuses.get(entry), "the status"));
    this.#wake(replicas, assessment);
  }

  /** A write to a large policy can last for many ticks, so one namespace gets at most half of the writes in flight. */
  #hasWriteSlot(namespace: string): boolean {
    const ownWrites = [...this.#writing.values()].filter(({ policy }) => policy.namespace === namespace);
    return this.#writing.size < MAX_WRITES && ownWrites.length < MAX_WRITES / 2;
  }

  /** Returns whether to write `status` now. If not, schedules the next check. */
  #needsWrite(entry: Entry, status: PolicyStatus, nowMs: number): boolean {
    const { reason, message, deadlineMs } = status;
    const { written, policy } = entry;
    if (message !== entry.observed.message) entry.observed = { message, sinceMs: nowMs };
    entry.isSettled ||= isFinal(status) && message === written?.message;
    if (entry.isSettled && deadlineMs === undefined && (reason === "Enforced" || reason === "Pending")) {
      this.#active.delete(policy.name);
      return false;
    }
    const writeAtMs = writeTime(entry, status);
    if (writeAtMs <= nowMs) return true;
    const recheckMs = Math.min(MAX_RECHECK_MS, (nowMs - entry.observed.sinceMs) / 10);
    entry.dueMs = Math.min(nowMs + recheckMs, writeAtMs, deadlineMs ?? writeAtMs);
    return false;
  }

  async #write(entry: Entry, status: PolicyStatus): Promise<void> {
    const { clock, warn } = this.#options;
    const { name, namespace, uid } = entry.policy;
    this.#writing.set(name, entry);
    putRecent(this.#servedAtMs, namespace, clock.nowMs(), MAX_NAMESPACES);
    try {
      await entry.policy.write(status);
      entry.denial = undefined;
      entry.writes++;
      entry.isSettled = isFinal(status);
      // The policy may have changed during the write.
      const current = this.#entries.get(name);
      if (current?.policy.uid === uid) current.written = { ...status, atMs: clock.nowMs() };
    } catch (error) {
      entry.denial = lacksPermission(error) ? messageOf(error) : undefined;
      // After a conflict, the watch is about to deliver the newer object.
      const isConflict = hasCode(error, "KUBE_CONFLICT");
      if (!isConflict) warn(error);
      entry.dueMs = clock.nowMs() + (isConflict ? TICK_MS : RETRY_MS);
    } finally {
      this.#writing.delete(name);
    }
  }

  /** Schedules a check of the policies whose status may have changed although they have not. */
  #wake(replicas: readonly (Rollout | undefined)[], assessment: RolloutAssessment): void {
    const previous = this.#previous ?? assessment;
    this.#previous = assessment;
    const namespaces = previous.unknownNamespaces.symmetricDifference(assessment.unknownNamespaces);
    const failures = new Set(previous.failures.keys()).symmetricDifference(assessment.failures);
    const paths = new Set(replicas.flatMap((replica) => replica?.changed ?? []));
    const hasNewlyPaused = previous.paused.length === 0 && assessment.paused.length > 0;
    const hasScopeChanged = previous.hasExcludedPods !== assessment.hasExcludedPods;
    if (hasScopeChanged) for (const entry of this.#entries.values()) entry.isSettled = false;
    const isAll =
      hasNewlyPaused ||
      hasScopeChanged ||
      namespaces.has(ANY_NAMESPACE) ||
      replicas.some((replica) => replica?.changed === null);
    if (!isAll && namespaces.size + failures.size + paths.size === 0) return;
    for (const [name, entry] of this.#entries) {
      if (!isAll && !namespaces.has(entry.policy.namespace) && !failures.has(name) && !paths.has(entry.policy.path))
        continue;
      entry.dueMs = Math.min(entry.dueMs, this.#observedAtMs);
      this.#active.set(name, entry);
    }
  }
}

/**
 * Returns whether the API server's authorizer refused a request. A quota, an admission policy or a terminating namespace
 * causes the same status code and reason for a single tenant, so only the message tells them apart.
 */
function lacksPermission(error: unknown): boolean {
  return (
    hasCode(error, "KUBE_UNAUTHORIZED") && /is forbidden: User "[^"]*" cannot \w+ resource /.test(messageOf(error))
  );
}

function awaitsFirstStatus({ changedAtMs, writes, isSettled }: Entry): boolean {
  return changedAtMs !== undefined && writes === 0 && !isSettled;
}

function isFinal({ reason, deadlineMs }: PolicyStatus): boolean {
  return reason === "Enforced" && deadlineMs === undefined;
}

/** Returns the Unix time from which `status` should be written if it lasts. */
function writeTime(entry: Entry, { reason, message }: PolicyStatus): number {
  const { policy, written, writes, observed, changedAtMs = 0, isSettled } = entry;
  if (message === written?.message) return policy.expires ? written.atMs + REFRESH_MS : Number.POSITIVE_INFINITY;
  // Without a status, there is no claim to withdraw.
  if (reason === "Unknown" && isSettled && written === undefined) return Number.POSITIVE_INFINITY;
  const isConclusive = reason !== "Pending" && reason !== "Unknown";
  if (isConclusive && (writes === 0 || reason !== written?.reason)) return 0;
  if (awaitsFirstStatus(entry)) return changedAtMs + ROLLOUT_MS;
  const isRepeated = writes > 1 && reason === written?.reason;
  return Math.max(observed.sinceMs + STABLE_MS, isRepeated ? written.atMs + UPDATE_MS : 0);
}

/**
 * Selects up to `limit` entries, taking turns between the namespaces with changes that have no status yet. All other
 * entries share one turn, so that they delay no change however many they are.
 *
 * @param servedAtMs The time of each namespace's last write. The namespace that has waited longest goes first.
 */
function fairShare(entries: readonly Entry[], limit: number, servedAtMs: ReadonlyMap<string, number>): Entry[] {
  const inTurns = (groups: readonly Entry[][]): Entry[] =>
    groups
      .flatMap((group) => group.slice(0, limit / 2).map((entry, turn) => ({ entry, turn })))
      .sort((a, b) => a.turn - b.turn)
      .map(({ entry }) => entry);
  const byNamespace = (list: readonly Entry[] = []): Entry[][] =>
    [...Map.groupBy(list, ({ policy }) => policy.namespace)]
      .sort(([a], [b]) => (servedAtMs.get(a) ?? 0) - (servedAtMs.get(b) ?? 0))
      .map(([, group]) => group);
  const { changes, others } = Object.groupBy(
    entries.toSorted((a, b) => a.dueMs - b.dueMs),
    (entry) => (awaitsFirstStatus(entry) ? "changes" : "others"),
  );
  return inTurns([inTurns(byNamespace(others)), ...byNamespace(changes)]).slice(0, limit);
}

/** Returns whether a resourceVersion is from `first` to `last`. One that is not decimal must equal one of them. */
function isInRange(revision: string, first: string, last: string): boolean {
  if (revision === first || revision === last) return true;
  return (
    [revision, first, last].every(isDecimalRevision) &&
    BigInt(first) < BigInt(revision) &&
    BigInt(revision) < BigInt(last)
  );
}
