import type { ResourceId } from "@bulrush/convert";
import { messageOf, printable, pushAll } from "@bulrush/base";
import { datastoreCodeOf } from "@bulrush/datastore";
import pMap from "p-map";
import type { CommandIo } from "../cli/io.ts";
import { printItems } from "../output/format.ts";
import { otherGroupsHint, typeName } from "./resource-types.ts";
import { WRITE_CONCURRENCY } from "./write-order.ts";

const CONFLICT_HINT = " (get the latest version and retry, or omit metadata.resourceVersion)";

/** The outcome of applying or deleting one resource. */
export interface WriteResult {
  readonly id: ResourceId;
  readonly action: "created" | "configured" | "confirmed" | "restored" | "unchanged" | "deleted" | "absent" | "failed";
  /** Datastore error code. Set only if the write failed. */
  readonly code?: string;
  readonly message?: string;
}

/** Writes the groups one after another, and the items of each group concurrently. An error becomes a "failed" result. */
export async function writeGroups<T>(
  groups: readonly (readonly T[])[],
  idOf: (item: T) => ResourceId,
  write: (item: T) => Promise<WriteResult["action"]>,
): Promise<WriteResult[]> {
  const results: WriteResult[] = [];
  const attempt = async (item: T): Promise<WriteResult> => {
    try {
      return { id: idOf(item), action: await write(item) };
    } catch (error) {
      return { id: idOf(item), action: "failed", code: datastoreCodeOf(error), message: messageOf(error) };
    }
  };
  for (const group of groups) pushAll(results, await pMap(group, attempt, { concurrency: WRITE_CONCURRENCY }));
  return results;
}

/**
 * Prints write results and returns 1 if any write failed, otherwise 0. In text format, failures go to standard error.
 */
export async function printWriteResults(
  results: readonly WriteResult[],
  format: "text" | "json" | "ndjson" | "yaml",
  suffix: string,
  io: CommandIo,
): Promise<number> {
  const items = results.map(({ id: { kind, namespace, name }, ...rest }) => ({ kind, namespace, name, ...rest }));
  if (format !== "text") await printItems(io.out, format, items);
  else
    for (const { id, action, code, message } of results) {
      const name = `${typeName(id)}/${id.namespace === "" ? "" : `${id.namespace}/`}${id.name}`;
      const hint = hintFor(code, id);
      if (action !== "failed") await io.out.write(`${printable(name)} ${action}${suffix}\n`);
      else await io.err.write(`${io.err.style("red", "error:")} ${printable(`${name}: ${message}`)}${hint}\n`);
    }
  return results.some(({ action }) => action === "failed") ? 1 : 0;
}

function hintFor(code: string | undefined, id: ResourceId): string {
  if (code === "DATASTORE_CONFLICT") return CONFLICT_HINT;
  return code === "DATASTORE_NOT_FOUND" ? otherGroupsHint(id) : "";
}
