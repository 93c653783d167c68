import { CodedError, type Writable } from "@bulrush/base";
import type { Ping, ServerMessage, Welcome } from "@bulrush/proto";
import type { ServerAddress } from "./server-address.ts";
import type { SyncClientCounts, SyncClientOptions, SyncClientState } from "./options.ts";
import type { SessionStream } from "./session.ts";

/** Maintains the connection state and counters that `SyncClient.state()` returns. */
export class StateTracker {
  readonly #options: Pick<SyncClientOptions, "clock" | "onStateChange">;
  readonly #counts: Writable<Omit<SyncClientCounts, "synthesizedDeletes">> = {
    connects: 0,
    moves: 0,
    failures: 0,
    receivedKVs: 0,
  };
  #state: Omit<SyncClientState, "counts" | "serverSequence"> = {
    phase: "stopped",
    server: undefined,
    serverName: undefined,
    status: "wait-for-ready",
    staleSinceMs: undefined,
    lastError: undefined,
  };
  readonly #stream: SessionStream;

  constructor(options: Pick<SyncClientOptions, "clock" | "onStateChange">, stream: SessionStream) {
    this.#options = options;
    this.#stream = stream;
  }

  read(): SyncClientState {
    const counts = { ...this.#counts, synthesizedDeletes: this.#stream.buffer.synthesizedDeletes };
    return { ...this.#state, serverSequence: this.#stream.sequence, counts };
  }

  set(change: Partial<Pick<SyncClientState, "phase" | "server" | "serverName" | "status">>): void {
    const before = this.#state.phase;
    this.#state = { ...this.#state, ...change };
    if (this.#state.phase !== before) this.#options.onStateChange?.(this.read());
  }

  recordWelcome(server: ServerAddress, { serverName, staleSinceMs, mayMissPods }: Welcome, isMove: boolean): void {
    this.#counts.connects++;
    if (isMove) this.#counts.moves++;
    this.#state = { ...this.#state, staleSinceMs, mayMissPods };
    this.set({ phase: "snapshot", server, serverName });
  }

  recordMessage(message: ServerMessage): void {
    if (message.type === "snapshot" || message.type === "delta") this.#counts.receivedKVs += message.kvs.length;
  }

  recordPing({ staleSinceMs, mayMissPods }: Ping): void {
    const hasChanged = (mayMissPods ?? false) !== (this.#state.mayMissPods ?? false);
    this.#state = { ...this.#state, staleSinceMs, mayMissPods };
    if (hasChanged) this.#options.onStateChange?.(this.read());
  }

  recordFailure(error: Error): void {
    this.#counts.failures++;
    this.#state = {
      ...this.#state,
      lastError: {
        code: error instanceof CodedError ? error.code : error.name,
        message: error.message,
        atMs: this.#options.clock.nowMs(),
      },
    };
  }
}
