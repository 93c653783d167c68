import type { Datastore } from "./datastores.ts";
import type { Run } from "./run.ts";

/** The part of the topology that a fault disturbs. */
export type Target = "link" | "replica" | "agent" | "kernel" | "datastore" | "cluster";

/** A row of the table of faults. */
export interface Fault {
  /** The name for `--only`. */
  readonly name: string;
  readonly target: Target;
  /** The targets of the faults that can happen during this one. */
  readonly pairsWith?: readonly Target[];
  /** Set if the other datastore cannot have this fault. */
  readonly only?: Datastore["name"];
  /**
   * Set if the fault counts the replicas' lists, and so must precede the others. A replica that has left an etcd member
   * lists again when the old connection ends, which can be 30 s after the round that caused it.
   */
  readonly runsFirst?: true;
  /** Returns the reason why this machine cannot inject the fault, or false if it can. */
  skip?(): string | false;
  /**
   * Injects the fault and ends it. The round then waits for the recovery.
   *
   * @param during Writes random changes, or runs the second fault of a pair. A row with `pairsWith` calls it once.
   */
  inject(run: Run, during: () => Promise<void>): Promise<void>;
}
