import { messageOf, sleep } from "@bulrush/base";
import type { Problem } from "@bulrush/convert";
import type { DatastoreDriver, DatastoreWriter } from "@bulrush/datastore";
import { DatastoreInitializer, type DatastoreInitializerOptions } from "./datastore-initializer.ts";

/** Opens clients of the datastore. Typha closes them. */
export interface DatastoreOpeners {
  /** Opens the datastore for reading. Retried one second after each failure. */
  readonly openDatastore: (onProblems: (problems: readonly Problem[]) => void) => Promise<DatastoreDriver>;
  /** Opens the client that checks for legacy data and initializes the datastore. If absent, both steps are skipped. */
  readonly openWriter?: () => Promise<DatastoreWriter>;
}

interface Options extends DatastoreOpeners, Pick<DatastoreInitializerOptions, "mode" | "newGuid" | "clock" | "logger"> {
  /** Called once, when the datastore may be read. */
  readonly onOpen: (driver: DatastoreDriver) => void;
  /** Returns true if the synced data shows that the datastore needs initialization, as after a rebuild. */
  readonly isUninitialized: () => boolean;
  readonly onProblemChanged: () => void;
}

const RETRY_MS = 1000;
const NOT_OPEN = "The datastore is not open yet";

/** Opens, checks and initializes the datastore, retrying until it succeeds. */
export class DatastoreConnection {
  readonly #options: Options;
  #driver: DatastoreDriver | undefined;
  #problem: string | undefined = NOT_OPEN;
  #manifestProblems: readonly Problem[] = [];

  constructor(options: Options) {
    this.#options = options;
  }

  /** Why the datastore is not usable, or undefined if it is. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Current problems that the driver has found, such as unreadable files or objects in the unused API group. */
  get manifestProblems(): readonly Problem[] {
    return this.#manifestProblems;
  }

  /** Returns whether the objects of one of Calico's API groups are known never to be read. Never rejects. */
  async ignoresApiGroup(apiVersion: string, signal: AbortSignal): Promise<boolean> {
    return (await this.#driver?.ignoresApiGroup?.(apiVersion, signal).catch(() => false)) ?? false;
  }

  /** Opens the datastore and keeps it initialized until `signal` aborts. Never rejects. */
  async open(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    while (!signal.aborted && this.#driver === undefined) {
      try {
        await this.#attempt(signal);
      } catch (error) {
        if (signal.aborted) return;
        const problem = `The datastore cannot be opened: ${messageOf(error)}`;
        if (problem !== this.problem) logger.error("Failed to open the datastore; retrying", { error });
        this.#setProblem(problem);
        await sleep(clock, RETRY_MS, signal).catch(() => {});
      }
    }
  }

  /** Closes the datastore driver. Abort `open` and stop all readers first. */
  async close(): Promise<void> {
    await this.#driver?.close();
  }

  async #attempt(signal: AbortSignal): Promise<void> {
    const { openWriter, openDatastore, onOpen } = this.#options;
    const writer = await openWriter?.();
    try {
      const initializer =
        writer &&
        new DatastoreInitializer({ ...this.#options, writer, onProblem: (problem) => this.#setProblem(problem) });
      await initializer?.waitUntilServable(signal);
      const driver = await openDatastore((problems) => (this.#manifestProblems = problems));
      if (signal.aborted) {
        await driver.close();
        return;
      }
      onOpen(driver);
      this.#driver = driver;
      this.#problem = undefined;
      await initializer?.initializeInBackground(signal);
      await initializer?.keepInitialized(this.#options.isUninitialized, signal);
    } finally {
      await writer?.close();
    }
  }

  #setProblem(problem: string | undefined): void {
    this.#problem = problem ?? (this.#driver === undefined ? NOT_OPEN : undefined);
    this.#options.onProblemChanged();
  }
}
