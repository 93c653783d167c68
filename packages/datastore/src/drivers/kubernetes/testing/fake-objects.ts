import { KINDS } from "@bulrush/model";

/** An object as the API server stores it. */
export interface StoredObject {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly resourceVersion?: string;
    readonly [field: string]: unknown;
  };
  readonly [field: string]: unknown;
}

interface StoredEvent {
  readonly type: "ADDED" | "MODIFIED" | "DELETED";
  readonly object: StoredObject;
  readonly revision: number;
}

/** A resource collection of the API server, such as `/api/v1/pods`. */
export interface Collection {
  readonly apiVersion: string;
  readonly kind: string;
  readonly plural: string;
  readonly namespaced: boolean;
}

export function rootOf(apiVersion: string): string {
  return apiVersion === "v1" ? "/api/v1" : `/apis/${apiVersion}`;
}

/** The API resources that the Kubernetes driver may list. Calico's kinds use the group crd.projectcalico.org/v1. */
export const COLLECTIONS: readonly Collection[] = KINDS.flatMap((facts): readonly Collection[] => {
  const { apiVersion, kind } = facts;
  if (apiVersion !== "projectcalico.org/v3") return [facts];
  // These kinds have no v1 CRD. IPAMConfiguration exists only in the v3 group, and the rest derive from other
  // resources.
  if (["Node", "Profile", "WorkloadEndpoint", "IPAMConfiguration"].includes(kind)) return [];
  return [{ ...facts, apiVersion: "crd.projectcalico.org/v1" }];
});

/**
 * The object store of the fake API server. It has one global revision counter and keeps all events since the last
 * compaction, in order.
 */
export class FakeObjects {
  readonly #objects = new Map<string, Map<string, StoredObject>>();
  #events: { readonly root: string; readonly event: StoredEvent }[] = [];
  #compactedRevision = 0;
  #revision = 1;
  readonly #listeners = new Set<(root: string, event: StoredEvent) => void>();

  get revision(): number {
    return this.#revision;
  }

  /** Creates or replaces an object and assigns it the next revision. */
  put(root: string, object: StoredObject): StoredObject {
    const objects = this.#collection(root);
    const id = idOf(object);
    const before = objects.get(id);
    const revision = ++this.#revision;
    const metadata = {
      uid: `00000000-0000-4000-8000-${String(revision).padStart(12, "0")}`,
      creationTimestamp: "2026-01-01T00:00:00Z",
      ...object.metadata,
      ...(before !== undefined && {
        uid: before.metadata["uid"],
        creationTimestamp: before.metadata["creationTimestamp"],
      }),
      resourceVersion: String(revision),
    };
    const stored: StoredObject = { ...object, metadata };
    objects.set(id, stored);
    this.#log(root, { type: before === undefined ? "ADDED" : "MODIFIED", object: stored, revision });
    return stored;
  }

  remove(root: string, namespace: string | undefined, name: string): StoredObject | undefined {
    const objects = this.#collection(root);
    const id = idOf({ metadata: { name, ...(namespace !== undefined && { namespace }) } });
    const before = objects.get(id);
    if (before === undefined) return undefined;
    objects.delete(id);
    const revision = ++this.#revision;
    const object = { ...before, metadata: { ...before.metadata, resourceVersion: String(revision) } };
    this.#log(root, { type: "DELETED", object, revision });
    return object;
  }

  /** Returns the objects of a collection, sorted by namespace and name. */
  list(root: string): readonly StoredObject[] {
    const entries = [...this.#collection(root).entries()];
    return entries.sort(([a], [b]) => (a < b ? -1 : 1)).map(([, object]) => object);
  }

  /** Returns a collection's events after `revision`, or undefined if that revision has been compacted. */
  eventsAfter(root: string, revision: number): readonly StoredEvent[] | undefined {
    if (revision < this.#compactedRevision) return undefined;
    return this.#events
      .filter((entry) => entry.root === root && entry.event.revision > revision)
      .map(({ event }) => event);
  }

  /** Discards the event history, so that requests for older revisions fail with 410 Gone. */
  compact(): void {
    this.#compactedRevision = this.#revision;
    this.#events = [];
  }

  /** Registers an event listener and returns a function that removes it. */
  onEvent(listener: (root: string, event: StoredEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
    };
  }

  #collection(root: string): Map<string, StoredObject> {
    let objects = this.#objects.get(root);
    if (objects === undefined) this.#objects.set(root, (objects = new Map()));
    return objects;
  }

  #log(root: string, event: StoredEvent): void {
    this.#events.push({ root, event });
    for (const listener of this.#listeners) listener(root, event);
  }
}

function idOf({ metadata: { namespace = "", name } }: Pick<StoredObject, "metadata">): string {
  return `${namespace}/${name}`;
}
