import { join } from "node:path";
import { tempDirectory } from "@bulrush/testkit";
import { execa } from "execa";
import { REPOSITORY } from "./paths.ts";

/** Builds the programs as the images ship them, and returns the temporary directory that holds their `bin`. */
export async function buildBundle(): Promise<string> {
  const directory = tempDirectory();
  await execa(process.execPath, [join(REPOSITORY, "scripts/bundle.ts"), directory]);
  return directory;
}
