import { join } from "node:path";
import { canonicalAddress } from "@bulrush/ip";
import type { Learned } from "./pod-resolutions.ts";

/** Returns the path of the file that keeps the pods' resolved names across a restart. */
export function resolutionsRecord(stateDirectory: string): string {
  return join(stateDirectory, "resolutions.json");
}

type Row = readonly [address: string, expiresAtUnixMs: number, ...names: string[]];
/** The rows that no rule has ever allowed are apart, because they cannot have admitted a connection. */
type SavedPod = readonly [key: string, allowed: readonly Row[], neverAllowed?: readonly Row[]];

/**
 * Encodes the addresses of each pod, by the pod's key. Refused addresses and those without names are left out.
 *
 * @param offsetMs The wall-clock time minus the monotonic time.
 */
export function encodeResolutions(pods: Iterable<readonly [string, readonly Learned[]]>, offsetMs: number): string {
  const rowsOf = (entries: readonly Learned[]): Row[] =>
    entries
      .filter(({ names, refusal }) => refusal === undefined && names.length > 0)
      .map(({ address, expiresAtMs, names }) => [address, Math.round(expiresAtMs + offsetMs), ...names]);
  const podOf = ([key, entries]: readonly [string, readonly Learned[]]): SavedPod => [
    key,
    rowsOf(entries.filter(({ wasOpen }) => wasOpen !== false)),
    rowsOf(entries.filter(({ wasOpen }) => wasOpen === false)),
  ];
  return JSON.stringify(Array.from(pods, podOf));
}

/** The inverse of {@link encodeResolutions}. Throws if the text is malformed. */
export function decodeResolutions(text: string, offsetMs: number): Map<string, Learned[]> {
  const learnedOf = ([address, expiresAtMs, ...names]: Row, wasOpen: boolean): Learned => {
    if (canonicalAddress(address) !== address || !Number.isFinite(expiresAtMs)) throw new Error("Malformed entry");
    return { address, expiresAtMs: expiresAtMs - offsetMs, names: names.map(String), wasOpen };
  };
  const pods = new Map<string, Learned[]>();
  for (const [key, allowed, neverAllowed = []] of JSON.parse(text) as SavedPod[])
    pods.set(key, [...allowed.map((row) => learnedOf(row, true)), ...neverAllowed.map((row) => learnedOf(row, false))]);
  return pods;
}
