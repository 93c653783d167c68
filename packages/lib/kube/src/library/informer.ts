/**
 * Runs client-node's informer over a KubeTransport. The informer tracks the resourceVersion, resumes ended watches, and
 * after "410 Gone" lists again and reports the difference. The library's own `Watch` is not used: it cannot request
 * metadata only, does not limit the size of an event, and silently skips events that it cannot parse.
 */
import { abortable, type Clock, hasCode, sleep } from "@bulrush/base";
import { type KubernetesListObject, type KubernetesObject, ListWatch, type Watch } from "@kubernetes/client-node";
import { type Collection, collectionPath, listAll, openWatch } from "../list-watch.ts";
import type { KubeTransport } from "../transport.ts";

export interface InformerOptions<T> {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** How long each watch lasts. One that stays silent for 5 s longer has hung, and is replaced. Default: 300. */
  readonly watchSeconds?: number;
  /** Returns the part of an object to keep in memory. The object is plain JSON, so its times are strings. */
  readonly read: (object: unknown) => T;
  /** Receives the initial list. The other callbacks start when it has finished, and must not throw. */
  readonly onSynced: (values: T[]) => void | Promise<void>;
  readonly onSet: (value: T) => void;
  readonly onDelete: (value: T) => void;
}

/** What the informer caches for an object. */
interface Entry<T> extends KubernetesObject {
  readonly value: T;
}

/** Passes a watch event to the informer. */
type Emit = (phase: string, object: KubernetesObject) => void;

const WATCH_GRACE_MS = 5000;
/** Replaces the informer's backoff, which would leave a quiet collection unwatched for up to 30 s. */
const RECONNECT_DELAY_MS = 1000;
/** The error after which the informer lists again. */
const GONE = { statusCode: 410 };

/** Implements `runInformer`. */
export async function inform<T>(
  transport: KubeTransport,
  collection: Collection,
  options: InformerOptions<T>,
): Promise<never> {
  const { clock, signal, watchSeconds = 300 } = options;
  let isSynced = false;

  function toEntry(object: unknown): Entry<T> {
    const { name = "", namespace = "", resourceVersion = "" } = (object as KubernetesObject).metadata ?? {};
    return { metadata: { name, namespace, resourceVersion }, value: options.read(object) };
  }

  async function list(): Promise<KubernetesListObject<Entry<T>>> {
    const { items, revision } = await listAll(transport, collection, signal, toEntry);
    if (!isSynced) await options.onSynced(items.map(({ value }) => value));
    return { items, metadata: { resourceVersion: revision } };
  }

  async function readWatch(revision: string, emit: Emit): Promise<void> {
    const idleMs = watchSeconds * 1000 + WATCH_GRACE_MS;
    const batches = await openWatch(transport, collection, { revision, timeoutSeconds: watchSeconds, idleMs, signal });
    for await (const events of batches)
      for (const event of events) {
        if (event.type === "error") throw event.error;
        if (event.type === "bookmark") emit("BOOKMARK", { metadata: { resourceVersion: event.revision } });
        else emit(event.type.toUpperCase(), toEntry(event.object));
      }
  }

  async function runWatch(revision: string, emit: Emit, done: (error: unknown) => void): Promise<void> {
    try {
      await readWatch(revision, emit);
      done(null);
    } catch (error) {
      done(hasCode(error, "KUBE_EXPIRED") ? GONE : error);
    }
  }

  const watcher: Pick<Watch, "watch"> = {
    watch(_path, { resourceVersion }, emit, done) {
      // The informer has now announced each object of the initial list, which `onSynced` has already received.
      isSynced = true;
      void runWatch(String(resourceVersion), emit, done);
      // Only `signal` ends a watch early, so this controller has nothing to abort.
      return Promise.resolve(new AbortController());
    },
  };
  const delayFn = (): Promise<void> => sleep(clock, RECONNECT_DELAY_MS, signal).catch(() => {});
  const path = collectionPath(collection);
  const informer = new ListWatch(path, watcher as Watch, list, false, undefined, undefined, { delayFn });
  informer.on("add", ({ value }) => {
    if (isSynced) options.onSet(value);
  });
  informer.on("update", ({ value }) => options.onSet(value));
  informer.on("delete", ({ value }) => options.onDelete(value));

  signal.throwIfAborted();
  const failure = new Promise<never>((_, reject) => {
    informer.on("error", reject);
    informer.start().catch(reject);
  });
  try {
    return await abortable(failure, signal);
  } finally {
    await informer.stop();
  }
}
