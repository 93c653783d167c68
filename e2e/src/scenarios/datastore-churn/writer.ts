import type { Clock } from "@bulrush/base";
import { convertResources } from "@bulrush/convert";
import { formatKey, type Resource } from "@bulrush/model";
import type { Choices } from "@bulrush/testkit";
import { type KubeAdmin, type KubeObject, KubeResponseError } from "../../harness/kube/kube-admin.ts";
import type { ChurnOracle } from "./oracle.ts";
import { type ChurnKind, type Counts, isNamespaced, makeObject, namespaceName } from "./objects.ts";
import { withRetries } from "./retry.ts";

export interface WriterOptions {
  readonly admin: KubeAdmin;
  readonly clock: Clock;
  readonly choices: Choices;
  readonly oracle: ChurnOracle;
  readonly counts: Counts;
}

/** Numbers of pods and of other objects that one batch changes concurrently. */
const BATCH_PODS = 8;
const BATCH_OTHERS = 4;
/** Probability that a change to an existing object is a deletion. */
const DELETE_CHANCE = 0.3;
/** Probability that a batch also changes a namespace. */
const NAMESPACE_CHANCE = 0.3;
/** Number of concurrent requests while the initial objects are created. */
const FILL_CONCURRENCY = 16;

const CONFLICT = 409;
const ALREADY_EXISTS = "already exists";

interface LiveObject {
  readonly kind: ChurnKind;
  readonly number: number;
  readonly object: KubeObject;
}

/**
 * Changes cluster objects at random, and records each change in the write history (`ChurnOracle`) before sending it.
 * Requests are retried until they succeed and there is no other writer, so the API server matches that history after
 * each batch.
 * Invariant: apart from requests in flight, `#live` contains exactly this writer's objects on the API server.
 */
export class ChurnWriter {
  readonly #options: WriterOptions;
  readonly #live = new Map<string, LiveObject>();
  /** Cache of each object's syncer key paths, by kind and number. The paths depend only on immutable fields. */
  readonly #paths = new Map<string, readonly string[]>();
  readonly #builtIn: ReadonlySet<string>;
  #mark = 0;
  #changes = 0;
  #namespacesDeleted = 0;

  constructor(options: WriterOptions) {
    this.#options = options;
    this.#builtIn = new Set(convertResources([]).updates.map(({ path }) => path));
  }

  get changes(): number {
    return this.#changes;
  }

  /** Number of namespaces deleted along with their contents. */
  get namespacesDeleted(): number {
    return this.#namespacesDeleted;
  }

  /** Creates the maximum number of objects of every kind, starting with namespaces. */
  async populate(): Promise<void> {
    const { counts } = this.#options;
    for (const kind of Object.keys(counts) as ChurnKind[]) {
      const numbers = Array.from({ length: counts[kind] }, (_, number) => number);
      const work = async (): Promise<void> => {
        for (let number = numbers.pop(); number !== undefined; number = numbers.pop()) await this.#put(kind, number);
      };
      await Promise.all(Array.from({ length: FILL_CONCURRENCY }, work));
    }
  }

  /** Creates, updates or deletes up to 12 objects concurrently, and sometimes a namespace. */
  async writeBatch(): Promise<void> {
    const { choices, counts } = this.#options;
    const kinds = (Object.keys(counts) as ChurnKind[]).filter((kind) => kind !== "Namespace");
    const chosen = new Map<string, () => Promise<void>>();
    for (let i = 0; i < BATCH_PODS + BATCH_OTHERS; i++) {
      const kind = i < BATCH_PODS ? "Pod" : choices.pick(kinds);
      const number = choices.below(counts[kind]);
      chosen.set(idOf(kind, number), () => this.#change(kind, number));
    }
    await Promise.all([...chosen.values()].map((change) => change()));
    if (choices.chance(NAMESPACE_CHANCE)) await this.#changeNamespace();
  }

  async #change(kind: ChurnKind, number: number): Promise<void> {
    const { choices, counts } = this.#options;
    if (isNamespaced(kind) && !this.#live.has(idOf("Namespace", number % counts.Namespace))) return;
    const exists = this.#live.has(idOf(kind, number));
    if (exists && choices.chance(DELETE_CHANCE)) await this.#remove(kind, number);
    else await this.#put(kind, number);
  }

  /** Re-creates a deleted namespace, or updates or deletes an existing namespace. */
  async #changeNamespace(): Promise<void> {
    const { choices, counts } = this.#options;
    const missing = Array.from({ length: counts.Namespace }, (_, number) => number).filter(
      (number) => !this.#live.has(idOf("Namespace", number)),
    );
    const number = missing.length > 0 && choices.chance(0.5) ? choices.pick(missing) : choices.below(counts.Namespace);
    const exists = this.#live.has(idOf("Namespace", number));
    if (exists && choices.chance(0.5)) await this.#removeNamespace(number);
    else await this.#put("Namespace", number);
  }

  async #put(kind: ChurnKind, number: number): Promise<void> {
    const { admin, clock, choices, counts, oracle } = this.#options;
    const id = idOf(kind, number);
    const mark = ++this.#mark;
    const object = makeObject(kind, number, { mark, namespaces: counts.Namespace, choices });
    const exists = this.#live.has(id);
    oracle.recordWrite(this.#pathsOf(id, object), mark);
    this.#live.set(id, { kind, number, object });
    this.#changes++;
    const { status, ...rest } = object;
    // A pod's spec is immutable, so omit it from the patch.
    const { spec: _, ...mutableFields } = rest as KubeObject;
    const patch = kind === "Pod" ? mutableFields : rest;
    await withRetries(clock, async () => {
      if (exists || !(await create(admin, rest as KubeObject))) await admin.patch(object, patch);
    });
    if (status !== undefined && !exists) await withRetries(clock, () => admin.patch(object, { status }, "status"));
  }

  async #remove(kind: ChurnKind, number: number): Promise<void> {
    const { admin, clock, oracle } = this.#options;
    const id = idOf(kind, number);
    const live = this.#live.get(id);
    if (live === undefined) return;
    oracle.recordDelete(this.#pathsOf(id, live.object));
    this.#live.delete(id);
    this.#changes++;
    await withRetries(clock, () => admin.delete(live.object));
  }

  /**
   * Deletes a namespace as the namespace controller would: marks it terminating, deletes its contents, and finalizes
   * it.
   */
  async #removeNamespace(number: number): Promise<void> {
    const { admin, clock, oracle } = this.#options;
    const id = idOf("Namespace", number);
    const live = this.#live.get(id);
    if (live === undefined) return;
    oracle.recordDelete(this.#pathsOf(id, live.object));
    this.#live.delete(id);
    this.#changes++;
    this.#namespacesDeleted++;
    await withRetries(clock, () => startNamespaceDeletion(admin, live.object));
    const name = namespaceName(number);
    const contents = [...this.#live.values()].filter(({ object }) => object.metadata.namespace === name);
    await Promise.all(contents.map((entry) => this.#remove(entry.kind, entry.number)));
    const path = `/api/v1/namespaces/${name}/finalize`;
    await withRetries(clock, async () => {
      const body = { apiVersion: "v1", kind: "Namespace", metadata: { name }, spec: { finalizers: [] } };
      const response = await admin.request("PUT", path, body);
      // Accept a 404, because an earlier attempt may have finalized the namespace.
      const { details } = response.body as { readonly details?: { readonly name?: string } };
      if (response.status >= 300 && !(response.status === 404 && details?.name === name))
        throw new KubeResponseError(`PUT ${path}`, response);
    });
  }

  /** Returns the key paths that syncers of any type emit for an object. */
  #pathsOf(id: string, object: KubeObject): readonly string[] {
    let paths = this.#paths.get(id);
    if (paths !== undefined) return paths;
    const { kind, metadata } = object;
    const { name = "" } = metadata;
    switch (kind) {
      case "BGPFilter":
      case "CalicoNodeStatus":
        paths = [formatKey({ type: "Resource", kind, namespace: "", name })];
        break;
      case "BlockAffinity": {
        const { node, cidr } = object["spec"] as { readonly node: string; readonly cidr: string };
        paths = [formatKey({ type: "BlockAffinity", affinityType: "host", host: node, cidr })];
        break;
      }
      default: {
        const { updates } = convertResources([object as unknown as Resource]);
        paths = updates.map(({ path }) => path).filter((path) => !this.#builtIn.has(path));
      }
    }
    this.#paths.set(id, paths);
    return paths;
  }
}

function idOf(kind: ChurnKind, number: number): string {
  return `${kind} ${number}`;
}

/** Creates an object. Returns false if it already exists because an earlier attempt succeeded. */
async function create(admin: KubeAdmin, object: KubeObject): Promise<boolean> {
  try {
    await admin.create(object);
    return true;
  } catch (error) {
    // Only "already exists" means that an earlier attempt succeeded. The caller retries other conflicts.
    if (error instanceof KubeResponseError && error.status === CONFLICT && error.message.includes(ALREADY_EXISTS))
      return false;
    throw error;
  }
}

/** Marks a namespace as terminating. Ignores the conflict returned if an earlier attempt already did so. */
async function startNamespaceDeletion(admin: KubeAdmin, namespace: KubeObject): Promise<void> {
  try {
    await admin.delete(namespace);
  } catch (error) {
    if (!(error instanceof KubeResponseError && error.status === CONFLICT)) throw error;
  }
}
