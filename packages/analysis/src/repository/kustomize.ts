/** Finds what a kustomization includes, and builds it with the installed tool. */
import { execFile } from "node:child_process";
import { promises as fs, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, isAbsolute, join, relative, resolve } from "node:path";
import { promisify } from "node:util";
import { hasCode, messageOf } from "@bulrush/base";
import { readYamlDocuments } from "@bulrush/kube/yaml";
import { isObject, type JsonObject, plainDataIssue } from "@bulrush/model";
import { readOptional } from "./ignore.ts";
import { objectAt } from "./object-at.ts";
import { isWithin, realPath } from "./tree.ts";

/** The names that Kustomize accepts for its file. */
export const KUSTOMIZATION_NAMES: readonly string[] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/** The fields of a kustomization or of a built-in plugin that hold paths, or objects with such fields. */
const PATH_FIELD =
  /^(?:resources|bases|components|crds|configurations|generators|transformers|validators|openapi|replacements|patches(?:StrategicMerge|Json6902)?|(?:configMap|secret)Generator|paths?|files|envs?|targetFilePath)$/iu;
const PLUGIN_FIELD = /^(?:generators|transformers|validators)$/iu;
const REMOTE = /^(?:[\w+]+:(?::|\/\/)|[\w.-]+@[\w.-]+[:/]|github\.com[:/])\S*$/i;

/** The inputs of a build. */
export interface BuildInputs {
  /** The absolute paths of the files, including every nested kustomization file. */
  readonly files: readonly string[];
  /** Whether it also needs a remote file, a Helm chart, or a file that may be outside the boundary. */
  readonly isExternal: boolean;
}

/** Returns the kustomization file of a directory, if it has one. */
export function kustomizationIn(directory: string): string | undefined {
  return KUSTOMIZATION_NAMES.map((name) => join(directory, name)).find((file) => realPath(file) !== undefined);
}

/** Returns the fields of a kustomization file, or undefined if it is malformed. */
export function readKustomization(file: string): JsonObject | undefined {
  return documentsOf(readOptional(file))?.[0];
}

function documentsOf(text: string): readonly JsonObject[] | undefined {
  const documents = readYamlDocuments(text);
  const isValid = documents.every((it) => "value" in it && plainDataIssue(it.value, 100) === undefined);
  return isValid ? documents.map((document) => objectAt(document, "value")) : undefined;
}

/** Returns whether an entry is a patch or a plugin configuration instead of a path. */
function isInline(entry: string): boolean {
  return /\n|^\s*\{|: /.test(entry) && !/(?:^|\/)\.\.\//.test(entry);
}

/** Returns a copy of a kustomization in which `replace` has replaced every path. It also receives inline patches. */
function mapPaths(value: unknown, replace: (path: string, field: string) => string, field = ""): unknown {
  if (typeof value === "string") {
    const key = /^files$/iu.test(field) ? value.slice(0, value.indexOf("=") + 1) : "";
    return key + replace(value.slice(key.length), field);
  }
  if (Array.isArray(value)) return value.map((item) => mapPaths(item, replace, field));
  if (!isObject(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, it]) => [name, PATH_FIELD.test(name) ? mapPaths(it, replace, name) : it]),
  );
}

/**
 * Finds the inputs of a kustomization without building it.
 *
 * @param boundary If set, the build is external unless all that it can read is known to be in this directory.
 */
export function inputsOf(directory: string, fields: JsonObject | undefined, boundary?: string): BuildInputs {
  const files = new Set<string>();
  let isExternal = false;
  const isBounded = boundary !== undefined;
  const visit = (base: string, object: JsonObject | undefined, isPlugin = false): void => {
    if (object === undefined ? isBounded : Object.keys(object).some((name) => /^helmChart/iu.test(name)))
      isExternal = true;
    mapPaths(object, (path, field) => {
      const target = realPath(resolve(base, path));
      const isOutside =
        isBounded && (isAbsolute(path) || (isPlugin && path.includes("..")) || !isWithin(boundary, target ?? boundary));
      const isDirectory = target !== undefined && statSync(target).isDirectory();
      const file = isDirectory ? kustomizationIn(target) : target && resolve(base, path);
      if (isOutside || REMOTE.test(path)) isExternal = true;
      else if (PLUGIN_FIELD.test(field) && !isDirectory && !isPlugin) {
        if (file !== undefined) files.add(file);
        for (const plugin of documentsOf(file ? readOptional(file) : path) ?? [undefined]) visit(base, plugin, true);
      } else if (file !== undefined) {
        // The paths in a plugin configuration that is itself built are not known before the build.
        if (isBounded && (PLUGIN_FIELD.test(field) || !isWithin(boundary, realPath(file) ?? ""))) isExternal = true;
        else if (!files.has(file) && files.add(file) && isDirectory) visit(dirname(file), readKustomization(file));
      }
      return path;
    });
  };
  visit(directory, fields);
  return { files: [...files], isExternal };
}

/** Adds fields to a kustomization as Flux and Argo CD do: lists and maps are extended, and other values are replaced. */
export function editKustomization(fields: JsonObject, edits: JsonObject): JsonObject {
  const merge = (old: unknown, added: unknown): unknown =>
    Array.isArray(added) ? [old ?? [], added].flat() : isObject(added) ? { ...objectAt(old), ...added } : added;
  return {
    ...fields,
    ...Object.fromEntries(Object.entries(edits).map(([name, it]) => [name, merge(fields[name], it)])),
  };
}

const COMMANDS = [
  ["kustomize", "build"],
  ["kubectl", "kustomize"],
] as const;
const TIMEOUT_MS = 120_000;
const MAX_OUTPUT_BYTES = 128 * 1024 * 1024;
/**
 * Stops a download that {@link inputsOf} did not foresee. Kustomize passes the `ref` of a remote base to `git fetch`
 * unchecked, so `?ref=--upload-pack=COMMAND` would even run a command that the repository under review chooses.
 */
const OFFLINE_ENV = {
  GIT_ALLOW_PROTOCOL: "none",
  HTTP_PROXY: "127.0.0.1:0",
  HTTPS_PROXY: "127.0.0.1:0",
  NO_PROXY: "",
  no_proxy: "",
};

type Environment = Readonly<Record<string, string | undefined>>;
type BuildResult = { readonly output: string } | { readonly error: string } | undefined;

/**
 * Builds an absolute directory. Returns undefined if neither `kustomize` nor `kubectl` is on the PATH of `env`.
 *
 * @param fields Used instead of the directory's kustomization, which is not modified. The build can then read any file,
 *   as in Flux, so the caller must first check {@link inputsOf} with a boundary.
 */
export async function buildKustomization(
  directory: string,
  env: Environment,
  fields?: JsonObject,
): Promise<BuildResult> {
  if (fields === undefined) return runKustomize([directory], env);
  const copy = await fs.realpath(await fs.mkdtemp(join(tmpdir(), "bulrush-kustomize-")));
  try {
    const rebase = (path: string): string => (isInline(path) ? path : relative(copy, join(directory, path)));
    await fs.writeFile(join(copy, "kustomization.yaml"), JSON.stringify(mapPaths(fields, rebase)));
    return await runKustomize([copy, "--load-restrictor=LoadRestrictionsNone"], env);
  } finally {
    await fs.rm(copy, { recursive: true, force: true });
  }
}

async function runKustomize(argv: readonly string[], env: Environment): Promise<BuildResult> {
  for (const [program, verb] of COMMANDS) {
    try {
      const options = { env: { ...env, ...OFFLINE_ENV }, timeout: TIMEOUT_MS, maxBuffer: MAX_OUTPUT_BYTES };
      return { output: (await promisify(execFile)(program, [verb, ...argv], options)).stdout };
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
