import { type Problem, toItem } from "@bulrush/convert";
import type { DatastoreKind, Resource } from "@bulrush/model";
import type {
  DatastoreDriver,
  Item,
  ListPage,
  ListRequest,
  WatchEvent,
  WatchRequest,
  WatchStream,
} from "../api/driver.ts";
import { DatastoreError, type DatastoreErrorCode } from "../api/errors.ts";

/** The scripted result of one `list` call: pages of items, optionally followed by an error. */
export interface ListStep {
  readonly pages?: readonly (readonly Item[])[];
  readonly revision?: string;
  readonly error?: DatastoreErrorCode;
  /** A promise that is awaited before each page after the first page. */
  readonly pause?: Promise<void>;
}

/** A watch stream whose events are supplied by the test. */
export class ScriptedStream implements WatchStream {
  readonly request: WatchRequest;
  readonly #queue: (readonly WatchEvent[] | undefined)[] = [];
  #wake: (() => void) | undefined;
  isClosed = false;
  isDisconnected = false;

  constructor(request: WatchRequest) {
    this.request = request;
    request.signal.addEventListener("abort", () => this.end(), { once: true });
  }

  emit(...events: WatchEvent[]): void {
    this.#queue.push(events);
    this.#wake?.();
  }

  end(): void {
    this.#queue.push(undefined);
    this.#wake?.();
  }

  async next(): Promise<readonly WatchEvent[] | undefined> {
    while (this.#queue.length === 0) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return this.#queue.shift();
  }

  wasDisconnected(): boolean {
    return this.isDisconnected;
  }

  close(): void {
    this.isClosed = true;
    this.end();
  }
}

/**
 * A fake driver that replays scripted list and watch results per kind, and logs each request. A kind
 * without a script is empty at revision "1" and emits no events.
 */
export class ScriptedDriver implements DatastoreDriver {
  readonly type = "kubernetes";
  usePodCIDR = false;
  readonly lists: Map<DatastoreKind, ListStep[]> = new Map<DatastoreKind, ListStep[]>();
  readonly watchErrors: Map<DatastoreKind, DatastoreErrorCode[]> = new Map<DatastoreKind, DatastoreErrorCode[]>();
  readonly log: string[] = [];
  readonly streams: ScriptedStream[] = [];
  probes = 0;
  readonly probedKinds: DatastoreKind[] = [];
  probeRevision: string | undefined;
  probeError: DatastoreErrorCode | undefined;

  async *list({ kind }: ListRequest): AsyncIterable<ListPage> {
    this.log.push(`list ${kind}`);
    await Promise.resolve();
    const steps = this.lists.get(kind) ?? [];
    // The last scripted response is reused for all later list requests.
    const step = (steps.length > 1 ? steps.shift() : steps[0]) ?? { revision: "1" };
    for (const [i, items] of (step.pages ?? []).entries()) {
      if (i > 0) await step.pause;
      yield { items, revision: step.revision ?? "" };
    }
    if (step.error !== undefined) throw new DatastoreError(step.error, { code: step.error });
    if (step.pages === undefined) yield { items: [], revision: step.revision ?? "" };
  }

  watch(request: WatchRequest): Promise<WatchStream> {
    this.log.push(`watch ${request.kind} ${request.revision}`);
    const code = this.watchErrors.get(request.kind)?.shift();
    if (code !== undefined) return Promise.reject(new DatastoreError(code, { code }));
    const stream = new ScriptedStream(request);
    this.streams.push(stream);
    return Promise.resolve(stream);
  }

  probe(kind: DatastoreKind): Promise<string | undefined> {
    this.probes++;
    this.probedKinds.push(kind);
    const code = this.probeError;
    return code === undefined
      ? Promise.resolve(this.probeRevision)
      : Promise.reject(new DatastoreError(code, { code }));
  }

  problems(): readonly Problem[] {
    return [];
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  /** Returns the most recent watch on a kind. Throws if the kind has not been watched. */
  stream(kind: DatastoreKind): ScriptedStream {
    const found = this.streams.findLast((stream) => stream.request.kind === kind);
    if (found === undefined) throw new Error(`No watch of ${kind}`);
    return found;
  }

  /** Returns and clears the request log. */
  takeLog(): string[] {
    return this.log.splice(0);
  }
}

/** Builds a test item whose `metadata.resourceVersion` equals its revision. */
export function scriptedItem(
  kind: DatastoreKind,
  name: string,
  revision: string,
  spec: unknown = {},
  namespace = "",
): Item {
  const value: Resource = {
    apiVersion: "projectcalico.org/v3",
    kind,
    metadata: { name, ...(namespace !== "" && { namespace }), resourceVersion: revision },
    spec,
  };
  return { kind, namespace, name, value, ...toItem(value), revision };
}
