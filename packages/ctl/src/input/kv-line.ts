import { messageOf } from "@bulrush/base";
import { isObject, readKV, type SyncStatus, type Update, valueFromPlain } from "@bulrush/model";

/** A parsed line of `calc --stream` input. */
export type StreamItem =
  | { readonly type: "updates"; readonly updates: readonly Update[]; readonly unknownKeys: readonly string[] }
  | { readonly type: "status"; readonly status: SyncStatus }
  | { readonly type: "invalid"; readonly message: string };

const STATUSES: ReadonlySet<string> = new Set<SyncStatus>(["wait-for-ready", "resync", "in-sync"]);

/**
 * Parses one line: `{"key","value"}` (a null or missing value deletes the key), an array of such pairs, or
 * `{"status"}`. Unknown keys are reported but are not errors, because other Calico versions have other kinds. Values
 * are checked later by the wire validator.
 */
export function parseStreamLine(text: string): StreamItem {
  let line: unknown;
  try {
    line = JSON.parse(text);
  } catch (error) {
    return invalidLine(`not JSON: ${messageOf(error)}`);
  }
  if (isObject(line) && "status" in line) {
    const { status } = line;
    if (typeof status === "string" && STATUSES.has(status)) return { type: "status", status: status as SyncStatus };
    return invalidLine(`status is ${JSON.stringify(status)}, expected "wait-for-ready", "resync" or "in-sync"`);
  }
  const updates: Update[] = [];
  const unknownKeys: string[] = [];
  for (const item of Array.isArray(line) ? (line as unknown[]) : [line]) {
    if (!isObject(item) || typeof item["key"] !== "string") return invalidLine('missing string field "key"');
    const update = toUpdate(item["key"], item["value"] ?? undefined, item["revision"]);
    if (update === undefined) unknownKeys.push(item["key"]);
    else updates.push(update);
  }
  return { type: "updates", updates, unknownKeys };
}

function toUpdate(text: string, plain: unknown, revision: unknown): Update | undefined {
  const read = readKV(text, plain);
  if (read === undefined) return undefined;
  const { key, path, value } = read;
  const common = { key, path, revision: typeof revision === "string" ? revision : "" };
  if (value === undefined) return { ...common, value: undefined, type: "deleted" };
  return { ...common, value: valueFromPlain(key, value), type: "unknown" };
}

function invalidLine(message: string): StreamItem {
  return { type: "invalid", message };
}
