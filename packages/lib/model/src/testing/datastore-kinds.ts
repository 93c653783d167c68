import { type DatastoreKind, KINDS } from "../v3/kind.ts";

/** Every kind that a driver can be asked to list. */
export const DATASTORE_KINDS: readonly DatastoreKind[] = [...new Set(KINDS.map(({ listedAs }) => listedAs))];
