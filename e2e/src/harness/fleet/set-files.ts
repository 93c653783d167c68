import { rmSync } from "node:fs";
import { join } from "node:path";
import { writeManifest } from "../lab/write-manifest.ts";
import { networkSet } from "./network-set.ts";

/** Number of network sets in each manifest file that `setMany()` writes. */
const SETS_PER_FILE = 1000;

/** Stores network sets as manifests. Each set has its own file, except that `setMany()` writes sets in batches. */
export class SetFiles {
  readonly #directory: string;
  readonly #names = new Set<string>();

  constructor(directory: string) {
    this.#directory = directory;
  }

  has(name: string): boolean {
    return this.#names.has(name);
  }

  /** Creates or updates a network set with contents derived from `version`. */
  set(name: string, version: number): void {
    this.#names.add(name);
    writeManifest(this.#file(name), [networkSet(name, version)]);
  }

  /** Writes `count` static network sets, which are never updated or deleted. */
  setMany(count: number): void {
    for (let first = 0; first < count; first += SETS_PER_FILE) {
      const sets = Array.from({ length: Math.min(SETS_PER_FILE, count - first) }, (_, i) =>
        networkSet(`many-${first + i}`, first + i),
      );
      writeManifest(this.#file(`many-${first}`), sets);
    }
  }

  delete(name: string): void {
    this.#names.delete(name);
    rmSync(this.#file(name));
  }

  #file(name: string): string {
    return join(this.#directory, `${name}.json`);
  }
}
