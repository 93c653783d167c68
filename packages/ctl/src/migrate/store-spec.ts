import { readFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { messageOf } from "@bulrush/base";
import { type DatastoreConfig, datastoreConfigFromEnvironment } from "@bulrush/datastore";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { inputError, usageError } from "../errors.ts";

type Environment = Readonly<Record<string, string | undefined>>;

export interface StorePair {
  readonly from: DatastoreConfig;
  readonly to: DatastoreConfig;
}

/** Builds the source and target datastore configurations from `--from`, `--to`, `--from-env` and `--to-env`. */
export function storesOf(args: Arguments, io: CommandIo): StorePair {
  const from = storeOf(args.required("from"), args.get("from-env"), io.env);
  const to = storeOf(args.required("to"), args.get("to-env"), io.env);
  if (isDeepStrictEqual(from, to)) throw usageError("--from and --to are the same datastore");
  return { from, to };
}

/** Returns a datastore's display name: its type, or "file:DIRECTORY" for a file datastore. */
export function storeName(config: DatastoreConfig): string {
  return config.type === "file" ? `file:${config.directory}` : config.type;
}

function storeOf(spec: string, envFile: string | undefined, env: Environment): DatastoreConfig {
  if (spec.startsWith("file:")) return { type: "file", directory: spec.slice("file:".length) };
  const mergedEnv = envFile === undefined ? env : { ...env, ...readSettings(envFile) };
  return datastoreConfigFromEnvironment({ ...mergedEnv, DATASTORE_TYPE: spec, CALICO_DATASTORE_TYPE: undefined });
}

/** Reads a file of NAME=VALUE lines, skipping `#` comments and stripping quotes around values. */
function readSettings(path: string): Environment {
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    throw inputError(`Cannot read "${path}": ${messageOf(error)}`, error);
  }
  const settings: Record<string, string> = {};
  for (const [i, line] of text.split("\n").entries()) {
    const trimmed = line.trim();
    if (trimmed === "" || trimmed.startsWith("#")) continue;
    const match = /^(?:export\s+)?([A-Za-z_]\w*)=(.*)$/.exec(trimmed);
    if (match === null) throw inputError(`"${path}" line ${i + 1} is not NAME=VALUE`);
    const [, name = "", value = ""] = match;
    settings[name] = value.replace(/^(["'])(.*)\1$/, "$2");
  }
  return settings;
}
