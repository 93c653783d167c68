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
    const kv = readKV(item["key"], item["value"] ?? undefined);
    const revision = typeof item["revision"] === "string" ? item["revision"] : "";
    if (kv === undefined) unknownKeys.push(item["key"]);
    else if (kv.value === undefined) updates.push({ ...kv, revision, value: undefined, type: "deleted" });
    else updates.push({ ...kv, revision, value: valueFromPlain(kv.key, kv.value), type: "unknown" });
  }
  return { type: "updates", updates, unknownKeys };
}

function invalidLine(message: string): StreamItem {
  return { type: "invalid", message };
}
