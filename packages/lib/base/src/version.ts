import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** Returns the version of Bulrush. Only the package.json at the root of a clone or a bundle has one. */
export function programVersion(): string {
  for (let directory = import.meta.dirname; directory !== dirname(directory); directory = dirname(directory)) {
    const path = join(directory, "package.json");
    if (!existsSync(path)) continue;
    const { version } = JSON.parse(readFileSync(path, "utf8")) as { version?: string };
    if (version !== undefined) return version;
  }
  return "unknown";
}
