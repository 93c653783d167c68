import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { tempDirectory } from "./files.ts";

/**
 * Runs the TypeScript blocks of a package's README, in order, as one program. `sourceDir` is the package's `src`
 * directory.
 */
export async function runReadme(sourceDir: string, packageName: string): Promise<void> {
  const readme = readFileSync(join(sourceDir, "../README.md"), "utf8");
  const blocks = [...readme.matchAll(/^```ts\n([\s\S]*?)^```$/gm)].map(([, code = ""]) => code);
  if (blocks.length === 0) throw new Error("The README has no TypeScript code blocks");
  const index = pathToFileURL(join(sourceDir, "index.ts")).href;
  const directory = tempDirectory();
  const file = join(directory, "readme.ts");
  writeFileSync(file, blocks.join("\n").replaceAll(`"${packageName}"`, `"${index}"`));
  await import(pathToFileURL(file).href);
}
