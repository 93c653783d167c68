import { existsSync, readFileSync } from "node:fs";
import { decodeText, hasCode, messageOf } from "@bulrush/base";
import type { ConfigSources } from "./sources.ts";

/**
 * Returns the local configuration sources: the environment variables in `env`, and the INI file at `fileName` if it
 * exists. Never throws.
 */
export function readLocalSources(env: Readonly<Record<string, string | undefined>>, fileName: string): ConfigSources {
  const sources = { env, fileName, fileExists: existsSync };
  try {
    return { ...sources, fileText: decodeText(readFileSync(fileName)) };
  } catch (error) {
    if (hasCode(error, "ENOENT") || hasCode(error, "ENOTDIR")) return sources;
    return { ...sources, fileError: `Cannot read "${fileName}": ${messageOf(error)}` };
  }
}
