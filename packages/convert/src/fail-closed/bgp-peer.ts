import { INCOMPLETE_PEER, intendedProtection, isObject, type Resource } from "@bulrush/model";
import { type FindInvalid, prune } from "./prune.ts";
import { specWithStrayFields } from "./spelling.ts";

/** The ways to name each end of a session. If one is invalid or they conflict, that end is unknown. */
const ENDS = [
  ["node", "nodeSelector"],
  ["peerIP", "peerSelector"],
];

/**
 * Returns the readable fields of an invalid BGPPeer, marked as incomplete, so that nodes do not replace its sessions
 * with weaker ones. Returns undefined if it has no password or filter.
 */
export function failClosedPeer(peer: Resource, findInvalid: FindInvalid): Resource | undefined {
  const written = specWithStrayFields(peer, findInvalid(peer));
  if (!isObject(written)) return undefined;
  const { hasPassword, filters } = intendedProtection(written);
  if (!hasPassword && filters.length === 0) return undefined;
  const { apiVersion, kind, metadata } = peer;
  const marked = { apiVersion, kind, metadata: { name: metadata.name }, spec: { ...written, [INCOMPLETE_PEER]: true } };
  const { value, isValid } = prune(marked, findInvalid, ([, field = ""]) => {
    const fields = ENDS.find((end) => end.includes(String(field))) ?? [field];
    return fields.map((name) => ["spec", name]);
  });
  return isValid ? value : undefined;
}
