import { readFileSync } from "node:fs";

/** Returns the version of Bulrush, which all of its packages share. */
export function programVersion(): string {
  // package.json is one level above src, and two levels above dist/src.
  for (const path of ["../package.json", "../../package.json"]) {
    try {
      return (JSON.parse(readFileSync(new URL(path, import.meta.url), "utf8")) as { version: string }).version;
    } catch {
      // Try the next possible location of package.json.
    }
  }
  return "unknown";
}
