import { sameValue } from "@bulrush/model";
import type { RemoveOf, UpdateOf } from "../graph/message.ts";
import type { TableOf } from "./event-sequencer.ts";

/**
 * Queues dataplane messages for one kind of object. Skips an update that equals the object's previous update.
 *
 * Invariant: `#last` contains the most recently queued update of each existing object.
 */
export class Forwarder<Kind extends string> {
  readonly #table: TableOf<Kind>;
  readonly #last = new Map<string, UpdateOf<Kind>>();

  constructor(table: TableOf<Kind>) {
    this.#table = table;
  }

  get size(): number {
    return this.#last.size;
  }

  set(id: string, message: UpdateOf<Kind> | undefined, remove: RemoveOf<Kind>): void {
    const last = this.#last.get(id);
    if (message === undefined) {
      if (!this.#last.delete(id)) return;
      this.#table.remove(id, remove);
    } else if (last === undefined || !sameValue(last, message)) {
      this.#last.set(id, message);
      this.#table.update(id, message);
    }
  }
}
