/** Chooses the namespaces of `suggest -A`, and writes the drafts of `--output-dir`. */
import { lstatSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Draft, KnownState } from "@bulrush/analysis/suggest";
import { formatList, messageOf, printable } from "@bulrush/base";
import { localEnd } from "@bulrush/proto/flows";
import { inputError } from "../errors.ts";
import type { SavedRecord } from "./flow-file.ts";

/** A namespace becomes a file name, and a record may come from anywhere. */
const NAMESPACE_NAME = /^[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?$/;

/**
 * Returns the sorted namespaces that have pods or recorded traffic, and those of the record that no longer exist.
 *
 * @param isLive Whether the state is a datastore's. Manifests need not declare their namespaces.
 */
export function namespacesToDraft(
  record: SavedRecord,
  state: KnownState,
  isLive: boolean,
): { readonly namespaces: string[]; readonly deleted: string[] } {
  const objects = state.resources.map(({ resource }) => resource);
  const { Pod: pods = [], Namespace: declared = [] } = Object.groupBy(objects, ({ kind }) => kind);
  const existing = new Set(declared.map(({ metadata }) => metadata.name));
  const populated = new Set(pods.map(({ metadata }) => metadata.namespace ?? "default"));
  const recorded = record.flows.flatMap((flow) => localEnd(flow).namespace ?? []);
  const candidates = new Set(record.namespaces ?? [...populated, ...recorded]);
  const names = [...candidates].filter((name) => NAMESPACE_NAME.test(name)).sort();
  const isDeleted = (name: string): boolean =>
    isLive && existing.size > 0 && !existing.has(name) && !populated.has(name);
  return { namespaces: names.filter((name) => !isDeleted(name)), deleted: names.filter(isDeleted) };
}

/**
 * Writes each draft to `NAMESPACE.yaml`, and returns the paths. Writes all or none, because a connection between two
 * namespaces needs the drafts of both.
 *
 * @throws CtlError CTL_INPUT if a file exists, or cannot be written.
 */
export function writeDrafts(directory: string, drafts: readonly Draft[]): string[] {
  const files = new Map(drafts.map(({ namespace, yaml }) => [join(directory, `${namespace}.yaml`), yaml]));
  const written: string[] = [];
  try {
    mkdirSync(directory, { recursive: true });
    const taken = [...files.keys()].filter((path) => lstatSync(path, { throwIfNoEntry: false }));
    if (taken.length > 0) throw new Error(`suggest does not overwrite ${formatList(taken)}. Use another --output-dir`);
    for (const [path, yaml] of files) {
      writeFileSync(path, yaml, { flag: "wx" });
      written.push(path);
    }
  } catch (error) {
    for (const path of written) rmSync(path);
    throw inputError(printable(`Wrote no drafts: ${messageOf(error)}`), error);
  }
  return written;
}
