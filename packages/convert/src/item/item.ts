import type { DatastoreKind } from "./kind.ts";

/** Names one stored thing. `namespace` is empty for the kinds without one. */
export interface ItemKey {
  readonly kind: DatastoreKind;
  readonly namespace: string;
  readonly name: string;
}

/** A stored thing as it is named where it is written. */
export interface ItemSubject {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
}
