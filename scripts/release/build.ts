/** Helpers that the parts of a release share. */
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { execa } from "execa";
import { syftBinary } from "../../packages/lib/testkit/src/tools/programs.ts";
import type { Options } from "./options.ts";

export interface Build extends Options {
  /** A temporary directory. */
  readonly work: string;
  /** The directory that collects the files of the release. It replaces `out` when everything has succeeded. */
  readonly files: string;
  /** The artifacts that this build started, and those that it only built. Each part adds its own. */
  readonly run: string[];
  readonly notRun: string[];
}

/** An image. `name` has no tag, and includes the registry if there is one. */
export interface Artifact {
  readonly name: string;
  readonly digest: string;
}

export const HOST_PLATFORM: string = `${process.platform}/${process.arch.replace("x64", "amd64")}`;

/** Runs a program and returns its standard output. Rejects with an error that includes all its output. */
export async function exec(program: string, ...args: string[]): Promise<string> {
  const env = { SYFT_CHECK_FOR_APP_UPDATE: "false", SYFT_FILE_METADATA_SELECTION: "none" };
  return (await execa(program, args, { stdin: "ignore", timeout: 60 * 60_000, env })).stdout;
}

/** Runs a command with `--version`, and throws unless it prints the version of the release. */
export async function checkVersion(build: Build, program: string, ...args: string[]): Promise<void> {
  const printed = await exec(program, ...args, "--version");
  if (printed !== build.version)
    throw new Error(`${args.at(-1) ?? program} reports the version "${printed}" instead of ${build.version}`);
}

/** Writes an SPDX document of `source`, which is in syft's syntax, such as `dir:PATH`. */
export async function writeSbom(build: Build, source: string, name: string, path: string): Promise<void> {
  const identity = [`--source-name=${name}`, `--source-version=${build.version}`];
  // For a directory, syft's default is to read lockfiles instead of the installed packages.
  const catalogers = "--override-default-catalogers=image";
  await exec(await syftBinary(), "scan", source, catalogers, ...identity, `--output=spdx-json=${path}`);
}

/** Writes entries of `directory` as a gzipped archive without this machine's user names. */
export async function writeArchive(path: string, directory: string, entries: readonly string[]): Promise<void> {
  const options = ["--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mode=go=rX"];
  await exec("tar", "--create", "--gzip", ...options, `--file=${path}`, `--directory=${directory}`, ...entries);
}

export function sha256Of(path: string): string {
  return hash("sha256", readFileSync(path));
}
