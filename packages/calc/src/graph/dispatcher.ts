import { getOrInsert } from "@bulrush/base";
import type { Key, KeyType, Update, ValueOf } from "@bulrush/model";

type KeyOf<T extends KeyType> = Extract<Key, { readonly type: T }>;
type Handler = (update: Update) => void;

/**
 * Dispatches each update to the handlers for its key type, in registration order. Handlers detect a deletion by an
 * `undefined` value, never by the update type.
 */
export class Dispatcher {
  readonly #handlers = new Map<KeyType, Handler[]>();

  on<T extends KeyType>(type: T, handler: (key: KeyOf<T>, value: ValueOf[T] | undefined, path: string) => void): void {
    const list = getOrInsert(this.#handlers, type, () => []);
    // The casts are safe because handlers are selected by key type.
    list.push((update) => handler(update.key as KeyOf<T>, update.value as ValueOf[T] | undefined, update.path));
  }

  dispatch(update: Update): void {
    const handlers = this.#handlers.get(update.key.type);
    if (handlers !== undefined) for (const handler of handlers) handler(update);
  }
}
