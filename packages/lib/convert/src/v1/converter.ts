import type { Key, Resource, Value } from "@bulrush/model";
import type { ConvertedItem, ItemKey } from "../item/item.ts";

export interface KeyValue {
  readonly key: Key;
  readonly value: Value;
}

/** Maps a validated v3 resource to all of its v1 key-value pairs. */
export type Converter<R extends Resource = Resource> = (
  resource: R,
  item: ItemKey & Pick<ConvertedItem, "subject">,
) => KeyValue[];
