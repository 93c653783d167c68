import { sameValue } from "@bulrush/model";
import type { RemoveOf, UpdateOf } from "../graph/message.ts";
import { PendingTable } from "./pending-table.ts";

/**
 * Queues dataplane messages for one kind of object. Skips an update that equals the object's previous update.
 *
 * Invariant: `#last` contains the most recently queued update of each existing object.
 */
export class Forwarder<Kind extends string> extends PendingTable<UpdateOf<Kind>, RemoveOf<Kind>> {
  readonly #last = new Map<string, UpdateOf<Kind>>();

  get size(): number {
    return this.#last.size;
  }

  set(id: string, message: UpdateOf<Kind> | undefined, remove: RemoveOf<Kind>): void {
    const last = this.#last.get(id);
    if (message === undefined) {
      if (!this.#last.delete(id)) return;
      this.remove(id, remove);
    } else if (last === undefined || !sameValue(last, message)) {
      this.#last.set(id, message);
      this.update(id, message);
    }
  }
}
