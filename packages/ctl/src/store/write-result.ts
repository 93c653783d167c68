import type { ResourceId } from "@bulrush/convert";
import { messageOf, pushAll } from "@bulrush/base";
import { datastoreCodeOf } from "@bulrush/datastore";
import pMap from "p-map";
import type { CommandIo } from "../cli/io.ts";
import { printItems } from "../output/format.ts";
import { typeName } from "./resource-types.ts";
import { WRITE_CONCURRENCY } from "./write-order.ts";

/** The outcome of applying or deleting one resource. */
export interface WriteResult {
  readonly id: ResourceId;
  readonly action: "created" | "configured" | "confirmed" | "unchanged" | "deleted" | "absent" | "failed";
  /** Datastore error code. Set only if the write failed. */
  readonly code?: string;
  readonly message?: string;
}

/** Writes the groups one after another, and the items of each group concurrently. */
export async function writeGroups<T>(
  groups: readonly (readonly T[])[],
  idOf: (item: T) => ResourceId,
  write: (item: T) => Promise<WriteResult["action"]>,
): Promise<WriteResult[]> {
  const results: WriteResult[] = [];
  const attempt = (item: T) => attemptWrite(idOf(item), () => write(item));
  for (const group of groups) pushAll(results, await pMap(group, attempt, { concurrency: WRITE_CONCURRENCY }));
  return results;
}

/** Runs a datastore write and converts any error into a "failed" result. */
async function attemptWrite(id: ResourceId, write: () => Promise<WriteResult["action"]>): Promise<WriteResult> {
  try {
    return { id, action: await write() };
  } catch (error) {
    return { id, action: "failed", code: datastoreCodeOf(error), message: messageOf(error) };
  }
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
  const hasFailure = results.some(({ action }) => action === "failed");
  if (format !== "text") {
    await printItems(
      io.out,
      format,
      results.map(({ id: { kind, namespace, name }, ...rest }) => ({ kind, namespace, name, ...rest })),
    );
    return hasFailure ? 1 : 0;
  }
  for (const { id, action, code = "", message = "" } of results) {
    const name = `${typeName(id)}/${id.namespace === "" ? "" : `${id.namespace}/`}${id.name}`;
    if (action !== "failed") await io.out.write(`${name} ${action}${suffix}\n`);
    else await io.err.write(`${io.err.style("red", "error:")} ${name}: ${withConflictHint(code, message)}\n`);
  }
  return hasFailure ? 1 : 0;
}

function withConflictHint(code: string, message: string): string {
  if (code !== "DATASTORE_CONFLICT") return message;
  return `${message} (get the latest version and retry, or omit metadata.resourceVersion)`;
}
