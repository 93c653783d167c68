import type { ToDataplane } from "@bulrush/proto";
import type { DataplaneConfig } from "../config/dataplane-config.ts";
import type { ControlAddress } from "./control-address.ts";
import type { DriftReport } from "./drift-report.ts";
import type { FlowBatch } from "./flow-record.ts";
import type { Resolution } from "./resolution.ts";
import type { DataplaneStatus, FromDataplane } from "./status.ts";

/** The dataplane's inputs that come from the agent, and not from the calculation graph. */
export interface DataplaneInputs {
  /**
   * Whether the agent may be missing changes of pods (initially false). While it may, the dataplane does not assign a new
   * interface to an endpoint by IP address, because another pod may have reused the address, and it resets no held
   * connection.
   */
  readonly isStale: boolean;
  /**
   * Whether the agent is in sync with its source (initially true), even if that source cannot follow pods. Saved state
   * can be older than the policy that admitted a connection. So if it differs from the kernel's policy, revocation
   * denies no further connection until this has been true once.
   */
  readonly isInSync: boolean;
  /** The addresses that no message may divert (initially none). This is the only input that triggers an apply. */
  readonly controlAddresses: readonly ControlAddress[];
  /** The IDs of the policies that staged policies replace or delete, for the staged verdicts of flows. */
  readonly replacedByStaged: ReadonlySet<string>;
}

/**
 * Controls a running dataplane in this thread or in a worker. Supports a single producer, whose calls are processed in
 * order. The owner calls `stop` once, which leaves the kernel state in place.
 */
export interface DataplaneHandle {
  /**
   * Queues messages and resolves at the end of the pass that receives them. Use `mark` to learn when they are applied.
   * Await each call before the next: this backpressure is the only bound on the queue.
   */
  send(messages: readonly ToDataplane[]): Promise<void>;
  /**
   * Asks the dataplane to call `onApplied(sequence)` once it has applied all earlier messages and, with
   * `TerminateDeniedConnections`, the rules stop the open connections that they deny. Sequence numbers must not
   * decrease.
   */
  mark(sequence: number): void;
  /** Replaces the given inputs, and keeps the others. Does not start an idle dataplane. */
  setInputs?(inputs: Partial<DataplaneInputs>): void;
  /** Returns the addresses that the local pods have resolved. Never rejects. */
  resolutions?(): Promise<readonly Resolution[]>;
  /**
   * Returns the CPU time of the dataplane's thread, even in the middle of an apply. Stays pending while the thread is
   * blocked in a system call, and rejects if it has ended.
   */
  cpuTimeMs?(): Promise<number>;
  /** Stops the dataplane. Resolves after the last event callback has run. */
  stop(): Promise<void>;
}

/** A dataplane that can report drift and resolved addresses. */
export interface InspectableDataplane extends DataplaneHandle {
  /** Compares the kernel state with the desired state without repairing it. Never rejects. */
  inspect(): Promise<DriftReport>;
  resolutions(): Promise<readonly Resolution[]>;
}

/** A dataplane that runs in the caller's thread. */
export interface LocalDataplane extends InspectableDataplane {
  /** Makes the next apply read the kernel state and repair any drift. */
  resync(): void;
}

/** Writes a structured log entry. */
export type Log = (
  level: "debug" | "info" | "warn" | "error",
  message: string,
  fields?: Readonly<Record<string, unknown>>,
) => void;

/** Event callbacks. They run on the thread that created the dataplane, and only `mark` may call one synchronously. */
export interface DataplaneEvents {
  readonly onStatus?: (status: DataplaneStatus) => void;
  /**
   * Called with a sequence number that was passed to `mark()`, once all messages sent before it have been applied. If
   * several are reached at once, only the highest is reported.
   */
  readonly onApplied?: (sequence: number) => void;
  /** Receives the dataplane's messages to the agent, in order. */
  readonly onMessage?: (message: FromDataplane) => void;
  /** Receives the flows of about the last second, in one or more batches, and the remaining ones during `stop`. */
  readonly onFlows?: (batch: FlowBatch) => void;
  readonly onLog?: (...entry: Required<Parameters<Log>>) => void;
  /** Called when an unrecoverable error has stopped the dataplane. The process should exit with code 1. */
  readonly onFatal?: (error: Error) => void;
}

/** Options of {@link startDataplaneWorker}. They are cloned into the worker, so they must be plain data. */
export interface DataplaneWorkerOptions {
  /** The configuration, which cannot change while the dataplane runs. */
  readonly config: DataplaneConfig;
  /** If true, the dataplane never writes. It reports the missing required features, or asks for a restart. */
  readonly isReportOnly?: boolean;
  /** Seed for timer and retry jitter. Random by default. */
  readonly seed?: number;
}
