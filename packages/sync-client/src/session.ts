import {
  bucketCountOf,
  type ClientMessage,
  type Delta,
  type Goodbye,
  type Hello,
  type KV,
  type Ping,
  PROTOCOL_VERSION,
  type Reject,
  revisionNumber,
  type ServerMessage,
  type SnapshotChunk,
  type SnapshotEnd,
  type Status,
  type SyncerType,
  type Welcome,
} from "@bulrush/proto";
import type { AckTracker } from "./ack-tracker.ts";
import type { BucketScope, DedupeBuffer } from "./dedupe-buffer.ts";
import { SyncClientError } from "./errors.ts";

/** The client's position in a server's stream, used to resume after a disconnect. */
interface StreamPosition {
  readonly epoch: string;
  readonly sequence: number;
}

/** The sync client's state that persists across reconnects. */
export interface SessionStream {
  readonly buffer: DedupeBuffer;
  readonly acks: AckTracker;
  /**
   * The position in the update stream to resume from after a reconnect. Undefined before the first snapshot and while a
   * snapshot is being received.
   */
  position: StreamPosition | undefined;
  /** Set after a protocol violation, to make the next session request a full snapshot. */
  needsFullSnapshot: boolean;
  /** The highest numeric datastore revision received from any server. */
  newestRevision: number | undefined;
}

export interface SessionOptions {
  readonly stream: SessionStream;
  readonly syncer: SyncerType;
  readonly hostname: string;
  readonly info: string;
  readonly programVersion?: string | undefined;
  readonly clientId: string;
  send(message: ClientMessage): void;
  /** Called with the server's valid welcome message before the client changes any state. Throw to reject the server. */
  onBeforeWelcome(welcome: Welcome): void;
  onWelcome(welcome: Welcome): void;
  onSnapshotEnd(): void;
  onDelta(delta: Delta): void;
  onPing(ping: Ping): void;
  /** Called when the server announces that it will close the stream. Later messages are still processed. */
  onGoodbye(error: SyncClientError): void;
}

type Phase = "handshake" | "snapshot" | "streaming";

/**
 * Implements the client side of the protocol for one connection: validates the message order and fills the buffer.
 * Throws SYNC_CLIENT_PROTOCOL for a protocol violation and SYNC_CLIENT_REJECTED for a reject message.
 *
 * ```
 *  hello -> handshake --welcome snapshot, buckets--> snapshot --snapshot-end--> streaming
 *               \------------welcome deltas---------------------------------------^  delta n+1.., status, ping
 * ```
 */
export class Session {
  readonly #options: SessionOptions;
  readonly #stream: SessionStream;
  #phase: Phase = "handshake";
  #welcome: Welcome | undefined;
  #snapshotKVs = 0;
  /** The number of hash bucket digests that the client sent in its hello message, or 0 if it sent none. */
  #bucketCount = 0;

  constructor(options: SessionOptions) {
    this.#options = options;
    this.#stream = options.stream;
  }

  /** Sends the hello. Call once, when the connection is open. */
  start(): void {
    const { syncer, hostname, info, programVersion, clientId } = this.#options;
    const { buffer, position, needsFullSnapshot, newestRevision } = this.#stream;
    const digests = needsFullSnapshot ? undefined : buffer.digests();
    this.#bucketCount = digests === undefined ? 0 : bucketCountOf(digests);
    // If the hello message has neither digests of the client's data nor a datastore revision, the server may reply with
    // an older cached snapshot. That would roll back a client that already has data, so such a client sends revision 0
    // if it knows no other.
    const revision = newestRevision ?? (needsFullSnapshot && buffer.keyCount > 0 ? 0 : undefined);
    const hello: Hello = {
      type: "hello",
      version: PROTOCOL_VERSION,
      hostname,
      syncer,
      info,
      clientId,
      ...(position !== undefined && { resume: position }),
      ...(digests !== undefined && { digests }),
      ...(revision !== undefined && { revision }),
      ...(programVersion !== undefined && { programVersion }),
    };
    this.#options.send(hello);
  }

  onMessage(message: ServerMessage): void {
    switch (message.type) {
      case "welcome":
        this.#expect("handshake", message);
        this.#onWelcome(message);
        return;
      case "snapshot":
        this.#expect("snapshot", message);
        this.#onSnapshotChunk(message);
        return;
      case "snapshot-end":
        this.#expect("snapshot", message);
        this.#onSnapshotEnd(message);
        return;
      case "delta":
        this.#expect("streaming", message);
        this.#onDelta(message);
        return;
      case "status":
        this.#expect("streaming", message);
        this.#onStatus(message);
        return;
      case "ping":
        if (this.#phase === "handshake") throw outOfOrder(message, this.#phase);
        this.#options.send({ type: "pong", pingSentAtMs: message.sentAtMs });
        this.#options.onPing(message);
        return;
      case "reject":
        this.#expect("handshake", message);
        throw disconnectError("SYNC_CLIENT_REJECTED", "rejected this client", message);
      default:
        this.#options.onGoodbye(disconnectError("SYNC_CLIENT_GOODBYE", "ended the stream", message));
    }
  }

  #onWelcome(welcome: Welcome): void {
    const { stream, syncer } = this.#options;
    const { version, epoch, sequence } = welcome;
    if (version !== PROTOCOL_VERSION)
      throw protocolError(
        `Server uses protocol version ${version}, but this client requires version ${PROTOCOL_VERSION}`,
      );
    if (welcome.syncer !== syncer) throw protocolError(`Server selected syncer ${welcome.syncer}, expected ${syncer}`);
    if (welcome.resume === "deltas") {
      const { position } = stream;
      if (position?.epoch !== epoch || position.sequence !== sequence)
        throw protocolError(`Server resumed at sequence ${sequence}, expected ${position?.sequence ?? "a snapshot"}`);
      this.#options.onBeforeWelcome(welcome);
      this.#phase = "streaming";
    } else {
      const scope = this.#scopeOf(welcome);
      this.#options.onBeforeWelcome(welcome);
      stream.position = undefined;
      stream.buffer.startSnapshot(scope);
      this.#phase = "snapshot";
    }
    this.#welcome = welcome;
    stream.acks.startEpoch(epoch);
    this.#options.onWelcome(welcome);
    // The server tracks acks per connection, so repeat the last ack after a resume.
    const ack = stream.acks.message();
    if (ack !== undefined) this.#options.send(ack);
  }

  #scopeOf({ resume, buckets = [] }: Welcome): BucketScope | undefined {
    if (resume !== "buckets") return undefined;
    const count = this.#bucketCount;
    if (count === 0) throw protocolError("Server sent a partial snapshot, but the client sent no digests");
    const outOfRange = buckets.find((bucket) => bucket >= count);
    if (outOfRange !== undefined)
      throw protocolError(`Server sent bucket index ${outOfRange}, but the bucket count is ${count}`);
    return { buckets, count };
  }

  #onSnapshotChunk(chunk: SnapshotChunk): void {
    this.#snapshotKVs += chunk.kvs.length;
    this.#onKVs(chunk.kvs);
  }

  #onKVs(kvs: readonly KV[]): void {
    const { stream } = this.#options;
    for (const { revision } of kvs) {
      const number = revisionNumber(revision);
      if (number !== undefined && number > (stream.newestRevision ?? -1)) stream.newestRevision = number;
    }
    stream.buffer.onKVs(kvs);
  }

  #onSnapshotEnd(end: SnapshotEnd): void {
    if (end.count !== this.#snapshotKVs)
      throw protocolError(`Server sent ${this.#snapshotKVs} snapshot KVs, but reported ${end.count}`);
    if (end.sequence !== this.#welcome?.sequence)
      throw protocolError(
        `Server ended the snapshot at sequence ${end.sequence}, expected ${this.#welcome?.sequence ?? "none"}`,
      );
    this.#phase = "streaming";
    this.#stream.needsFullSnapshot = false;
    this.#advanceTo(end.sequence);
    this.#options.onSnapshotEnd();
  }

  #onDelta(delta: Delta): void {
    const current = this.#stream.position?.sequence;
    if (delta.fromSequence !== current || delta.sequence < current)
      throw protocolError(
        `Server sent a delta from sequence ${delta.fromSequence} to ${delta.sequence}, but the client is at ${current ?? "none"}`,
      );
    this.#onKVs(delta.kvs);
    this.#advanceTo(delta.sequence);
    this.#options.onDelta(delta);
  }

  #onStatus(status: Status): void {
    const current = this.#stream.position?.sequence ?? 0;
    // A status message never has a sequence number that the client has not reached. Even if only the status changed,
    // the server first sends an empty delta with that number.
    if (status.sequence > current)
      throw protocolError(`Server sent a status for sequence ${status.sequence}, but the client is at ${current}`);
    this.#stream.buffer.onStatus(status.status);
  }

  #advanceTo(sequence: number): void {
    const { stream } = this.#options;
    stream.position = { epoch: this.#welcome?.epoch ?? "", sequence };
    stream.buffer.onMark(stream.acks.mark(sequence));
  }

  #expect(phase: Phase, message: ServerMessage): void {
    if (this.#phase !== phase) throw outOfOrder(message, this.#phase);
  }
}

function outOfOrder(message: ServerMessage, phase: Phase): SyncClientError {
  return protocolError(`Server sent an unexpected ${message.type} message during the ${phase} phase`);
}

function protocolError(message: string): SyncClientError {
  return new SyncClientError("SYNC_CLIENT_PROTOCOL", message);
}

function disconnectError(
  code: "SYNC_CLIENT_REJECTED" | "SYNC_CLIENT_GOODBYE",
  action: string,
  message: Reject | Goodbye,
): SyncClientError {
  const { type, retryAfterMs, peers } = message;
  return new SyncClientError(code, `Server ${action} (${message.code}): ${message.reason}`, {
    data: { [type]: message.code, retryAfterMs, peers },
  });
}
