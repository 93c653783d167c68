import { setOrDelete } from "@bulrush/base";
import { formatKey, QUARANTINE_PREFIX, type Update } from "@bulrush/model";

/**
 * Merges equal quarantine policies. Each oversized Pod or ServiceAccount has a policy that selects the pods of all such
 * objects in its namespace, so the kernel rules would otherwise grow with the square of their number.
 */
export class SharedQuarantines {
  readonly #next: (update: Update) => void;
  /** The paths of the original policies, by the path of the policy that replaces them. */
  readonly #originals = new Map<string, Set<string>>();

  constructor(next: (update: Update) => void) {
    this.#next = next;
  }

  onUpdate(update: Update): void {
    if (update.key.type !== "Policy" || !update.key.name.startsWith(QUARANTINE_PREFIX)) return this.#next(update);
    const key = { ...update.key, name: update.key.name.split(".", 2).join(".") };
    const path = formatKey(key);
    const originals = this.#originals.get(path) ?? new Set();
    const wasUsed = originals.size > 0;
    if (update.value === undefined) originals.delete(update.path);
    else originals.add(update.path);
    const isUsed = originals.size > 0;
    setOrDelete(this.#originals, path, isUsed ? originals : undefined);
    if (isUsed !== wasUsed) this.#next({ ...update, key, path, type: isUsed ? "new" : "deleted" });
  }
}
