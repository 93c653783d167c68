import { isDeepStrictEqual } from "node:util";
import { abortable, type CancelTimer } from "@bulrush/base";
import type { Problem } from "@bulrush/convert";
import type { KubeTransport } from "@bulrush/kube";
import { CALICO_CRD_V1, type DatastoreKind } from "@bulrush/model";
import type { DatastoreContext } from "../../../api/context.ts";
import type { ListRequest, WatchStream } from "../../../api/driver.ts";
import { DatastoreError } from "../../../api/errors.ts";
import type { CalicoGroupVersion } from "../kubernetes-config.ts";
import { detectApiGroup, type GroupChoice } from "./detect-group.ts";
import { scanUnusedGroup } from "./unused-group.ts";

const POLL_MS = 5000;
const MOVING_POLL_MS = 2000;
/** The pause after a scan of the unused group grows with its size, so that a tenant cannot make the scans expensive. */
const SCAN_PAUSE_MS_PER_OBJECT = 50;

interface Options extends Pick<DatastoreContext, "clock" | "logger"> {
  readonly transport: KubeTransport;
  readonly configured: CalicoGroupVersion | undefined;
  /** Called when `problems` changes. Without it, the unused group is not scanned. */
  readonly onProblems: (() => void) | undefined;
}

/** A caller that lists and watches one Calico kind. */
interface Reader {
  readonly kind: DatastoreKind;
  /** The group of the items that the caller has. */
  readonly group: CalicoGroupVersion;
  stream?: WatchStream;
}

/**
 * Tells a driver which API group to read, and moves its lists and watches when the cluster changes groups.
 *
 * Invariant: ClusterInformation moves last. A group is left only when it is not ready, so agents see a datastore that is
 * not ready until every other kind has been listed in the new group.
 */
export class GroupFollower {
  readonly #options: Options;
  readonly #closed = new AbortController();
  readonly #readers = new Map<string, Reader>();
  #group: CalicoGroupVersion | undefined;
  /** During a move, the group from which ClusterInformation is still read. */
  #leaving: CalicoGroupVersion | undefined;
  /** The new group that the last poll chose. A migration locks the groups in turn, so one poll may fall in between. */
  #candidate: CalicoGroupVersion | undefined;
  #detecting: Promise<GroupChoice> | undefined;
  #cancelPoll: CancelTimer | undefined;
  #nextScanMs = -Infinity;
  #problems: readonly Problem[] = [];

  constructor(options: Options) {
    this.#options = options;
    this.#group = options.configured;
  }

  /** An ambiguous choice, and the objects that are not enforced because of their group. */
  get problems(): readonly Problem[] {
    return this.#problems;
  }

  /** Returns a choice that is newer than the call. One detection runs at a time. Throws as {@link detectApiGroup} does. */
  async refresh(signal: AbortSignal): Promise<GroupChoice> {
    await abortable(Promise.allSettled([this.#detecting]), signal);
    return this.#detect(signal);
  }

  #detect(signal: AbortSignal): Promise<GroupChoice> {
    const { transport, configured } = this.#options;
    const options = { configured, previous: this.#group, signal: this.#closed.signal };
    this.#detecting ??= detectApiGroup(transport, options).finally(() => {
      this.#detecting = undefined;
    });
    return abortable(this.#detecting, signal);
  }

  /** The group in use, or undefined until one is known. */
  get group(): CalicoGroupVersion | undefined {
    return this.#group;
  }

  /** Returns the group in which to read a kind. While neither is installed, a list finds nothing in either. */
  async groupOf(kind: DatastoreKind, signal: AbortSignal): Promise<CalicoGroupVersion> {
    // While no group is installed, every kind is listed repeatedly. Those lists leave the detection to the poll.
    const isBetweenPolls = this.#cancelPoll !== undefined && this.#detecting === undefined;
    if (!isBetweenPolls) this.#group ??= (await this.#detect(signal)).group;
    if (this.#cancelPoll === undefined) this.#schedulePoll();
    return this.#currentGroupOf(kind);
  }

  /** Records the start of a list, so that a move also waits for a kind's first one. */
  onListStarted(request: ListRequest, group: CalicoGroupVersion): void {
    if (!this.#readers.has(readerId(request))) this.onListed(request, group);
  }

  onListed(request: ListRequest, group: CalicoGroupVersion): void {
    this.#readers.set(readerId(request), { kind: request.kind, group });
  }

  /** @throws DatastoreError DATASTORE_EXPIRED if the caller listed another group, so that it lists again. */
  checkWatch(request: ListRequest, group: CalicoGroupVersion): void {
    const reader = this.#readers.get(readerId(request));
    if (reader !== undefined && reader.group !== group)
      throw new DatastoreError(`the API group has changed to ${group}`, { code: "DATASTORE_EXPIRED" });
  }

  /** Records a watch, which is closed when its kind moves. */
  onWatching(request: ListRequest, stream: WatchStream): void {
    const reader = this.#readers.get(readerId(request));
    if (reader !== undefined) reader.stream = stream;
  }

  close(): void {
    this.#closed.abort(new Error("Closed"));
    this.#cancelPoll?.();
  }

  #currentGroupOf(kind: DatastoreKind): CalicoGroupVersion {
    if (kind === "ClusterInformation" && this.#leaving !== undefined) return this.#leaving;
    return this.#group ?? CALICO_CRD_V1;
  }

  #schedulePoll(): void {
    const { clock, configured, onProblems } = this.#options;
    if (this.#closed.signal.aborted || (configured !== undefined && onProblems === undefined)) return;
    const isMoving = (this.#leaving ?? this.#candidate) !== undefined;
    this.#cancelPoll = clock.after(isMoving ? MOVING_POLL_MS : POLL_MS, () => void this.#poll());
  }

  async #poll(): Promise<void> {
    try {
      const choice = await this.#detect(this.#closed.signal);
      this.#follow(choice.group);
      await this.#scan(choice);
    } catch (error) {
      // The group stays as it is, and the lists and watches report an outage.
      this.#options.logger?.debug("Failed to check Calico's API groups", { error });
    }
    this.#schedulePoll();
  }

  /** Starts a move once two polls in a row have chosen another group, and closes the watches that must list again. */
  #follow(chosen: CalicoGroupVersion | undefined): void {
    this.#group ??= chosen;
    if (chosen !== this.#group && chosen === this.#candidate) {
      this.#options.logger?.info("Calico's API group has changed; listing again", { from: this.#group, to: chosen });
      this.#leaving = this.#group;
      this.#group = chosen;
    }
    this.#candidate = chosen === this.#group ? undefined : chosen;
    const readers = [...this.#readers.values()];
    if (readers.every(({ kind, group }) => kind === "ClusterInformation" || group === this.#group))
      this.#leaving = undefined;
    for (const { kind, group, stream } of readers) if (group !== this.#currentGroupOf(kind)) stream?.close();
  }

  async #scan(choice: GroupChoice): Promise<void> {
    const { transport, clock, logger, onProblems } = this.#options;
    if (onProblems === undefined || (choice.both !== undefined && clock.monotonicMs() < this.#nextScanMs)) return;
    const { problems, scanned } = await scanUnusedGroup(transport, choice, this.#closed.signal);
    this.#nextScanMs = clock.monotonicMs() + scanned * SCAN_PAUSE_MS_PER_OBJECT;
    if (isDeepStrictEqual(problems, this.#problems)) return;
    this.#problems = problems;
    if (problems[0] !== undefined)
      logger?.warn("The unused API group has objects", { objects: problems.length, problem: problems[0].message });
    onProblems();
  }
}

function readerId({ kind, name = "" }: ListRequest): string {
  return `${kind}/${name}`;
}
