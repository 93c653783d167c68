import type { FleetClient } from "./fleet-client.ts";

/** Writes network sets to a datastore, synchronously or asynchronously. */
export interface SetWriter<Result extends void | Promise<void>> {
  /** Creates or updates a network set with contents derived from `version`. */
  set(name: string, version: number): Result;
  delete(name: string): Result;
}

/** Writes network sets to a datastore and tracks the state that every client should converge to. */
export class SetModel<Result extends void | Promise<void>> {
  readonly #store: SetWriter<Result>;
  readonly #expected = new Map<string, string>();

  constructor(store: SetWriter<Result>) {
    this.#store = store;
  }

  set(name: string, version: number): Result {
    this.#expected.set(pathOf(name), `v${version}`);
    return this.#store.set(name, version);
  }

  delete(name: string): Result {
    this.#expected.delete(pathOf(name));
    return this.#store.delete(name);
  }

  /** Returns whether the client has exactly the expected network sets, at the expected versions. */
  matchesClient(client: FleetClient): boolean {
    let count = 0;
    for (const [path, version] of client.versions) {
      if (!path.startsWith(PREFIX)) continue;
      if (this.#expected.get(path) !== version) return false;
      count++;
    }
    return count === this.#expected.size;
  }
}

const PREFIX = "/calico/v1/netset/";

function pathOf(name: string): string {
  return `${PREFIX}${name}`;
}
