import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import type { Resource } from "@bulrush/model";

/** Writes a manifest atomically by renaming a temporary file, so that readers never see partial contents. */
export function writeManifest(file: string, content: string | readonly Resource[]): void {
  const text =
    typeof content === "string" ? content : JSON.stringify({ apiVersion: "v1", kind: "List", items: content });
  mkdirSync(dirname(file), { recursive: true });
  // The manifest loader ignores files with the `.new` extension.
  writeFileSync(`${file}.new`, text);
  renameSync(`${file}.new`, file);
}
