import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { tempDirectory } from "@bulrush/testkit";
import { execa } from "execa";
import { REPOSITORY } from "./paths.ts";

/** Names the directory of the bundle that all daemons of a test run use. scripts/test.ts sets it too. */
export const BUNDLE_VARIABLE = "BULRUSH_LAB_BUNDLE";

/** Builds the programs as the images ship them, and returns the temporary directory that holds their `bin`. */
export async function buildBundle(...flags: string[]): Promise<string> {
  const directory = tempDirectory();
  await execa(process.execPath, [join(REPOSITORY, "scripts/bundle.ts"), ...flags, directory]);
  return directory;
}

/** Builds the programs for a lab that this process starts later, unless the test runner has built them. */
export async function prepareLabBundle(): Promise<void> {
  process.env[BUNDLE_VARIABLE] ??= await buildBundle();
}

/** Inside a lab, returns the directory that {@link prepareLabBundle} has built. */
export function labBundle(): string {
  return must(process.env[BUNDLE_VARIABLE], BUNDLE_VARIABLE);
}

/**
 * Builds bulrushctl as its archive for macOS has it, without native addons, but with this machine's Node.js. Returns
 * the path of a symbolic link to the executable.
 */
export async function installCtl(): Promise<string> {
  const directory = await buildBundle("--ctl-only", "--platform=darwin/arm64");
  mkdirSync(join(directory, "libexec"));
  symlinkSync(process.execPath, join(directory, "libexec/node"));
  const link = join(tempDirectory(), "bulrushctl");
  symlinkSync(join(directory, "bin/bulrushctl"), link);
  return link;
}
