import { formatKey, type Key, type Update } from "@bulrush/model";

/** Returns an update of a key. Without a value, it is a deletion. */
export function updateOf(key: Key, value?: unknown): Update {
  return {
    key,
    path: formatKey(key),
    value: value as Update["value"],
    revision: "1",
    type: value === undefined ? "deleted" : "new",
  };
}
