import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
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
 * Packs bulrushctl and runs the install command of the documentation, with an empty directory as npm's global prefix.
 * Then removes the optional native addon. Returns the path of the executable.
 */
export async function installPackedCtl(): Promise<string> {
  const directory = tempDirectory();
  await execa(process.execPath, [join(REPOSITORY, "scripts/bundle.ts"), "--pack-ctl", join(directory, "dist")]);
  const guide = readFileSync(join(REPOSITORY, "docs/how-to/check-the-fleet.md"), "utf8");
  const command = must(/^ *npm (install --global .*)/m.exec(guide)?.[1], "the documented install command");
  const flags = ["--prefix", directory, "--no-audit", "--no-fund"];
  await execa("npm", [...command.split(" "), ...flags], { cwd: directory });
  // npm ignores --omit=optional in a global installation.
  rmSync(join(directory, "lib/node_modules/bulrushctl/node_modules"), { recursive: true });
  return join(directory, "bin/bulrushctl");
}
