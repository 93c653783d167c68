import { sameValue, type Update, type WorkloadEndpoint } from "@bulrush/model";

/** The fields that the pods of one controller usually have in common. They are most of an endpoint's size. */
const TEMPLATE_FIELDS = ["generate_name", "labels", "ports", "profile_ids", "ipv6_nets", "state"] as const;

/**
 * Buffers the newest value of each key until the calculation graph can be built. Deleted keys are dropped, so the
 * buffer is bounded by the size of the datastore. It determines the agent's peak memory, so pods share equal fields.
 */
export class SnapshotBuffer {
  readonly #newest = new Map<string, Update>();
  /** One pod of each controller, by namespace and `generate_name`. */
  readonly #templates = new Map<string, WorkloadEndpoint>();

  get size(): number {
    return this.#newest.size;
  }

  add(updates: readonly Update[]): void {
    for (const update of updates) {
      if (update.value === undefined) this.#newest.delete(update.path);
      else this.#newest.set(update.path, update.key.type === "WorkloadEndpoint" ? this.#share(update) : update);
    }
    if (this.#templates.size > this.#newest.size) this.#templates.clear();
  }

  get(path: string): Update | undefined {
    return this.#newest.get(path);
  }

  values(): Iterable<Update> {
    return this.#newest.values();
  }

  /** Removes and yields the buffered updates in batches of at most `batchSize`. */
  *drain(batchSize: number): Generator<readonly Update[]> {
    this.#templates.clear();
    let batch: Update[] = [];
    for (const [path, update] of this.#newest) {
      this.#newest.delete(path);
      batch.push(update);
      if (batch.length < batchSize) continue;
      yield batch;
      batch = [];
    }
    if (batch.length > 0) yield batch;
  }

  /** Returns an equal update whose value shares fields with an earlier pod of the same controller. */
  #share(update: Update): Update {
    const endpoint = update.value as WorkloadEndpoint;
    if (endpoint.generate_name === undefined) return update;
    const name = `${endpoint.profile_ids?.[0]}/${endpoint.generate_name}`;
    const template = this.#templates.get(name);
    if (template === undefined) {
      this.#templates.set(name, endpoint);
      return update;
    }
    const value: Record<string, unknown> = { ...endpoint };
    for (const field of TEMPLATE_FIELDS)
      if (field in value && sameValue(value[field], template[field])) value[field] = template[field];
    return { ...update, value: value as WorkloadEndpoint };
  }
}
