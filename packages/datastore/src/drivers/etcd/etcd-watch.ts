import type { CancelTimer, Clock } from "@bulrush/base";
import type { WatchEvent, WatchRequest, WatchStream } from "../../api/driver.ts";
import { DatastoreError, type DatastoreErrorCode } from "../../api/errors.ts";
import type { EtcdClient, OpenWatch } from "./client/etcd-client.ts";
import { ALL_WATCHES, type Event, type EtcdWatchRequest, type WatchResponse } from "./client/messages.ts";
import { RANGE, WATCH } from "./client/rpc.ts";
import { codeForMessage, isMemberUnavailable, isTokenExpired, rpcError } from "./client/rpc-error.ts";
import type { KeyRange } from "./key-layout.ts";
import { formatRevision, type ClusterRevision } from "./revision.ts";

export interface EtcdWatchOptions {
  readonly client: EtcdClient;
  readonly clock: Clock;
  readonly range: KeyRange;
  readonly request: WatchRequest;
  /** Idle time before the watch sends a progress request. */
  readonly idleMs: number;
  /** Time to wait for etcd to confirm a new watch or to answer a progress request. */
  readonly responseTimeoutMs: number;
  /** The watch delivers events after this revision. */
  readonly from: ClusterRevision;
  /**
   * Converts an etcd event to a watch event that resumes from `revision`. Returns undefined if the key is invalid or
   * does not match the request.
   */
  readonly read: (event: Event, revision: string) => WatchEvent | undefined;
}

/** A watch of an empty range. Both etcd and its proxy refuse it at once, and so show that they read the stream. */
const PING: EtcdWatchRequest = {
  create_request: {
    key: Buffer.from("b"),
    range_end: Buffer.from("a"),
    start_revision: 0n,
    progress_notify: false,
    fragment: false,
  },
};

/**
 * A watch on a range of etcd keys. It reads the stream only during `next`, which provides backpressure.
 *
 * After `idleMs` without a message, the watch sends a progress request. If no response arrives within
 * `responseTimeoutMs`, the connection is considered half-open and is closed. etcd ignores such a request until it has
 * had a write since the list, so only a request that was sent after a write is known to be owed a response. etcd's gRPC
 * proxy ignores them all, so a member that has never responded to one also gets {@link PING}.
 *
 * All events of a revision are delivered together, because the caller resumes after the last revision it received. etcd
 * may fragment a response in the middle of a revision, so the events of a fragment's last revision are buffered.
 */
export class EtcdWatch implements WatchStream {
  /** The last revision that the server has reported. */
  serverRevision = 0n;
  readonly #options: EtcdWatchOptions;
  readonly #open: OpenWatch;
  /** Events held back because the next fragment of etcd's watch response may have more events of the same revision. */
  #bufferedEvents: readonly Event[] = [];
  /** The revision of the last event or bookmark. */
  #revision: string;
  #failure: unknown;
  #isEnded = false;
  #isClosed = false;
  #wasDisconnected = false;
  #wake: (() => void) | undefined;
  readonly #onAbort = (): void => this.close();

  private constructor(options: EtcdWatchOptions, open: OpenWatch) {
    this.#options = options;
    this.#open = open;
    this.#revision = options.request.revision;
    const { call } = open;
    call.on("error", (error) => {
      this.#failure ??= error;
      this.#isEnded = true;
      this.#wake?.();
    });
    call.on("end", () => {
      this.#isEnded = true;
      this.#wake?.();
    });
    call.on("readable", () => this.#wake?.());
    options.request.signal.addEventListener("abort", this.#onAbort, { once: true });
  }

  /**
   * Opens a watch and resolves once the server confirms its creation.
   *
   * @throws DatastoreError with the same codes as `DatastoreDriver.watch`.
   */
  static async open(options: EtcdWatchOptions): Promise<EtcdWatch> {
    const { client, request, range, from } = options;
    const open = await client.openWatch(request.signal);
    const watch = new EtcdWatch(options, open);
    try {
      const { key, end } = range;
      watch.#send({
        create_request: {
          key: Buffer.from(key),
          range_end: end === undefined ? undefined : Buffer.from(end),
          start_revision: from.revision + 1n,
          progress_notify: true,
          fragment: true,
        },
      });
      const response = await watch.#receive(options.responseTimeoutMs);
      request.signal.throwIfAborted();
      if (response === "timeout") throw watch.#handleTimeout();
      if (response === undefined) throw watch.#handleStreamFailure();
      if (response.canceled) throw canceledError(response, open);
      const { clusterId } = from;
      if (clusterId !== undefined && response.header?.cluster_id !== clusterId) throw clusterChangedError(open);
      watch.serverRevision = response.header?.revision ?? 0n;
      return watch;
    } catch (error) {
      watch.close();
      throw rpcError("Watch", open.member.name, error);
    }
  }

  async next(): Promise<readonly WatchEvent[] | undefined> {
    const { from, idleMs, responseTimeoutMs } = this.#options;
    let progress: "unrequested" | "requested" | "owed" = "unrequested";
    for (;;) {
      const response = await this.#receive(progress === "unrequested" ? idleMs : responseTimeoutMs);
      if (this.#isClosed) return undefined;
      if (response === "timeout") {
        if (progress === "owed" || (progress === "requested" && !(await this.#readServerRevision())))
          return this.#isClosed ? undefined : this.#fail(this.#handleTimeout());
        if (this.#isClosed) return undefined;
        const hasAdvanced = this.serverRevision > from.revision;
        if (progress === "requested" && !hasAdvanced) return [{ type: "bookmark", revision: this.#revision }];
        progress = hasAdvanced ? "owed" : "requested";
        this.#send({ progress_request: {} });
        if (hasAdvanced && !this.#open.member.hasSentProgress) this.#send(PING);
        continue;
      }
      progress = "unrequested";
      if (response === undefined) {
        this.#wasDisconnected = true;
        if (this.#failure !== undefined) return this.#fail(this.#handleStreamFailure());
        this.close();
        return undefined;
      }
      if (response.created && response.canceled) return this.#afterPing();
      if (response.canceled) return this.#fail(canceledError(response, this.#open));
      if (response.watch_id === ALL_WATCHES) this.#open.member.hasSentProgress = true;
      this.serverRevision = response.header?.revision ?? this.serverRevision;
      const events = await this.#eventsOf(response);
      if (events.length > 0) return events;
    }
  }

  wasDisconnected(): boolean {
    return this.#wasDisconnected;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#options.request.signal.removeEventListener("abort", this.#onAbort);
    this.#open.call.cancel();
    this.#wake?.();
  }

  /** A proxy answers the ping itself, so only a read shows that etcd is behind it. */
  async #afterPing(): Promise<readonly WatchEvent[] | undefined> {
    const isAlive = await this.#readServerRevision();
    if (this.#isClosed) return undefined;
    return isAlive ? [{ type: "bookmark", revision: this.#revision }] : this.#fail(this.#handleTimeout());
  }

  /** Updates `serverRevision` over the watch's connection. Returns false if the server does not respond. */
  async #readServerRevision(mayRenewToken = true): Promise<boolean> {
    const { range, request } = this.#options;
    try {
      const { header } = await this.#open.member.call(
        RANGE,
        { key: Buffer.from(range.key), limit: 1, keys_only: true },
        request.signal,
      );
      this.serverRevision = header?.revision ?? this.serverRevision;
      return true;
    } catch (error) {
      if (!mayRenewToken || !isTokenExpired(error)) return false;
      this.#open.member.clearToken();
      return this.#readServerRevision(false);
    }
  }

  async #eventsOf(response: WatchResponse): Promise<WatchEvent[]> {
    const all = [...this.#bufferedEvents, ...response.events];
    const last = all.at(-1)?.kv?.mod_revision;
    const isComplete = (event: Event): boolean => !response.fragment || event.kv?.mod_revision !== last;
    this.#bufferedEvents = all.filter((event) => !isComplete(event));
    const { header, created, fragment, watch_id } = response;
    const events: WatchEvent[] = [];
    for (const event of all) {
      if (!isComplete(event)) continue;
      const converted = this.#options.read(event, formatRevision(event.kv?.mod_revision ?? 0n, header));
      if (converted !== undefined) events.push(converted);
    }
    const isProgress = all.length === 0 && !created && header !== undefined;
    const isSafe = isProgress && (watch_id !== ALL_WATCHES || (await this.#open.member.isProgressSafe()));
    const reached = isSafe ? header.revision : all.findLast(isComplete)?.kv?.mod_revision;
    if (reached !== undefined) this.#revision = formatRevision(reached, header);
    // A bookmark advances past events that were filtered out. Without a new revision, it shows that the watch is alive.
    if (events.length === 0 && !fragment && !created) events.push({ type: "bookmark", revision: this.#revision });
    return events;
  }

  /**
   * Returns the next response, "timeout" after `timeoutMs`, or undefined if the stream ended or the watch was closed.
   */
  async #receive(timeoutMs: number): Promise<WatchResponse | "timeout" | undefined> {
    const { call } = this.#open;
    let timedOut = false;
    let cancelTimer: CancelTimer | undefined;
    try {
      for (;;) {
        if (this.#isClosed) return undefined;
        const bytes = call.read() as Buffer | null;
        if (bytes !== null) return WATCH.response.decode(bytes);
        if (this.#isEnded) return undefined;
        if (timedOut) return "timeout";
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
          cancelTimer ??= this.#options.clock.after(timeoutMs, () => {
            timedOut = true;
            this.#wake?.();
          });
        });
      }
    } catch (error) {
      this.#failure ??= error;
      return undefined;
    } finally {
      cancelTimer?.();
    }
  }

  #send(request: EtcdWatchRequest): void {
    this.#open.call.write(WATCH.request.encode(request));
  }

  #fail(error: DatastoreError): readonly WatchEvent[] {
    this.close();
    return [{ type: "error", error }];
  }

  #handleStreamFailure(): DatastoreError {
    const { client } = this.#options;
    const { member } = this.#open;
    const error = this.#failure ?? new Error("The server ended the stream");
    if (isMemberUnavailable(error)) client.failOver(member);
    return rpcError("Watch", member.name, error);
  }

  #handleTimeout(): DatastoreError {
    this.#wasDisconnected = true;
    const { client } = this.#options;
    const { member } = this.#open;
    client.failOver(member);
    return watchError(
      member,
      "DATASTORE_TIMEOUT",
      `Watch request to etcd at ${member.name} timed out waiting for a response`,
    );
  }
}

function canceledError({ compact_revision, cancel_reason }: WatchResponse, { member }: OpenWatch): DatastoreError {
  const code = compact_revision > 0n ? "DATASTORE_EXPIRED" : (codeForMessage(cancel_reason) ?? "DATASTORE_FAILED");
  const reason = cancel_reason === "" ? `compacted up to ${compact_revision}` : cancel_reason;
  return watchError(member, code, `The etcd member at ${member.name} canceled the watch: ${reason}`);
}

function clusterChangedError({ member }: OpenWatch): DatastoreError {
  return watchError(
    member,
    "DATASTORE_EXPIRED",
    `The etcd cluster ID at ${member.name} has changed since the last list`,
  );
}

function watchError({ name }: OpenWatch["member"], code: DatastoreErrorCode, message: string): DatastoreError {
  return new DatastoreError(message, { code, op: "Watch", data: { endpoint: name } });
}
