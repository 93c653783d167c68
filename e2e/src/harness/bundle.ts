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

/**
 * Packs bulrushctl and installs the tarball in an empty directory, without its optional native addon. Returns the path
 * of the executable.
 */
export async function installPackedCtl(): Promise<string> {
  const directory = tempDirectory();
  const { stdout: tarball } = await execa(process.execPath, [
    join(REPOSITORY, "scripts/bundle.ts"),
    "--pack-ctl",
    directory,
  ]);
  await execa("npm", ["install", "--prefix", directory, "--omit=optional", "--no-audit", "--no-fund", tarball]);
  return join(directory, "node_modules/.bin/bulrushctl");
}
