import type { AddressChange } from "./message.ts";

/** The address of a change that stands for changes that the server does not know. */
export const ANY_ADDRESS = "*";

/** Combines two successive changes of one address. The result has the later ownership and keeps any release. */
export function mergeAddressChanges(earlier: AddressChange | undefined, later: AddressChange): AddressChange {
  if (earlier?.releasedBy === undefined || earlier.releasedBy === later.releasedBy) return later;
  return { ...later, releasedBy: later.releasedBy === undefined ? earlier.releasedBy : "" };
}
