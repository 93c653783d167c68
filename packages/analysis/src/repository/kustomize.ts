/** Finds Kustomize directories and builds them with the installed tool. */
import { execFile } from "node:child_process";
import { promises as fs } from "node:fs";
import { dirname, resolve } from "node:path";
import { promisify } from "node:util";
import { hasCode, messageOf } from "@bulrush/base";
import { readYamlDocument } from "@bulrush/kube/yaml";
import { objectAt } from "./object-at.ts";

/** The names that Kustomize accepts for its file. */
export const KUSTOMIZATION_NAMES: readonly string[] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

export interface Kustomization {
  /** A Component is meant to be included by an overlay. */
  readonly isComponent: boolean;
  /** The absolute paths of the files and directories that it includes directly. */
  readonly includes: readonly string[];
}

/** Reads a kustomization file. One that is malformed includes nothing; building it reports the error. */
export async function readKustomization(file: string): Promise<Kustomization> {
  const document = readYamlDocument(await fs.readFile(file, "utf8").catch(() => ""));
  const fields = objectAt(document, "value");
  const paths = ["resources", "bases", "components", "patchesStrategicMerge", "patches"].flatMap(
    (name) => fields[name],
  );
  return {
    isComponent: fields["kind"] === "Component",
    includes: paths
      .map((entry) => objectAt(entry)["path"] ?? entry)
      .flatMap((path) => (typeof path === "string" ? resolve(dirname(file), path) : [])),
  };
}

const COMMANDS = [
  ["kustomize", "build"],
  ["kubectl", "kustomize"],
] as const;
const TIMEOUT_MS = 120_000;
const MAX_OUTPUT_BYTES = 128 * 1024 * 1024;
/**
 * Kustomize passes the `ref` of a remote base to `git fetch` unchecked. Over the file and SSH transports,
 * `?ref=--upload-pack=COMMAND` would run a command that the repository under review chooses.
 */
const GIT_ENV = { GIT_ALLOW_PROTOCOL: "https:http", GIT_TERMINAL_PROMPT: "0" };

/** Builds an absolute directory. Returns undefined if neither `kustomize` nor `kubectl` is on the PATH of `env`. */
export async function buildKustomization(
  directory: string,
  env: Readonly<Record<string, string | undefined>>,
): Promise<{ readonly output: string } | { readonly error: string } | undefined> {
  for (const [program, verb] of COMMANDS) {
    try {
      const options = { env: { ...env, ...GIT_ENV }, timeout: TIMEOUT_MS, maxBuffer: MAX_OUTPUT_BYTES };
      return { output: (await promisify(execFile)(program, [verb, directory], options)).stdout };
    } catch (error) {
      if (hasCode(error, "ENOENT")) continue;
      const { stderr = "", killed } = error as { readonly stderr?: string; readonly killed?: boolean };
      // Lines that start with "#" are deprecation warnings. Some builds of kubectl add a klog header.
      const reason = stderr
        .replace(/^#.*$|^error: |^[EIW]\d{4} .*?\] (?:"command failed" err=)?/gim, "")
        .replace(/\s+/g, " ")
        .trim();
      const fallback = killed === true ? `no result after ${TIMEOUT_MS / 1000} s` : messageOf(error);
      return { error: `${program} ${verb} failed: ${reason || fallback}` };
    }
  }
  return undefined;
}
