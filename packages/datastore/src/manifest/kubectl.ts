/** Finds files and objects as `kubectl apply --recursive` does. A directory datastore has its own rules. */
import { readdirSync, type Stats, statSync } from "node:fs";
import { join } from "node:path";
import { compareCodePoints, messageOf, pushAll } from "@bulrush/base";
import type { Problem } from "@bulrush/convert";
import { isObject } from "@bulrush/model";
import { asDatastoreError } from "./list-files.ts";
import { failedManifest } from "./read-file.ts";

/** The result of {@link walkDirectory}. Every path starts with the directory as it was given. */
export interface DirectoryWalk {
  /** The files of every type, and the links that do not lead to a directory, in the order in which kubectl applies them. */
  readonly files: readonly string[];
  /** The symbolic links to directories, which kubectl does not follow. */
  readonly links: readonly string[];
  /** Whether each entry that is not a link is a directory. */
  readonly entries: ReadonlyMap<string, boolean>;
  /** One error for each subdirectory that cannot be listed. */
  readonly problems: readonly Problem[];
}

/**
 * Lists a directory recursively, including hidden entries. Omits `.git`, to which no commit can add a file.
 *
 * @throws DatastoreError DATASTORE_NOT_FOUND or DATASTORE_FAILED if `root` cannot be listed.
 */
export function walkDirectory(root: string): DirectoryWalk {
  const files: string[] = [];
  const links: string[] = [];
  const problems: Problem[] = [];
  const entries = new Map<string, boolean>();
  // With thousands of directories, asynchronous calls cost several times as much CPU time.
  const walk = (directory: string): void => {
    let listed;
    try {
      listed = readdirSync(directory, { withFileTypes: true });
    } catch (error) {
      if (directory === root) throw asDatastoreError(root, error);
      return pushAll(problems, failedManifest(directory, `Cannot access the path: ${messageOf(error)}`).problems);
    }
    const prefix = join(directory, "_").slice(0, -1);
    for (const entry of listed.sort((a, b) => compareCodePoints(a.name, b.name))) {
      if (entry.name === ".git") continue;
      const path = prefix + entry.name;
      const target = entry.isSymbolicLink() ? targetOf(path) : entry;
      if (target === entry) entries.set(path, entry.isDirectory());
      if (entry.isDirectory()) walk(path);
      else if (target?.isDirectory()) links.push(path);
      else if (target === undefined || target.isFile()) files.push(path);
    }
  };
  walk(root);
  return { files, links, entries, problems };
}

function targetOf(link: string): Stats | undefined {
  try {
    return statSync(link);
  } catch {
    return undefined;
  }
}

/** Returns whether kubectl reads a file that it finds in a directory. */
export function hasManifestExtension(path: string): boolean {
  return /\.(?:ya?ml|json)$/.test(path);
}

/** Returns whether a relative path is hidden or in `node_modules`, where most YAML and JSON belongs to other tools. */
export function isToolPath(path: string): boolean {
  return /(?:^|\/)(?:\.(?!\.?\/)|node_modules\/)/.test(path);
}

/**
 * Returns false if a text cannot define a Kubernetes object, without parsing it. An escape sequence or a tag could
 * spell `apiVersion` in another way.
 */
export function mayDefineObjects(text: string): boolean {
  return /apiVersion|\\(?:x|u00|U0{6})[4-7]|\\[\r\n\u0085\u2028\u2029]|![!<]\S*binary|^%TAG/m.test(text);
}

/**
 * Returns the items of a list, or undefined for another value. To kubectl, an object of any kind is a list if it has
 * `items`. An item that has neither a kind nor an API version inherits them.
 *
 * @param isItem Whether the value is itself in a list, where `items: null` has no effect.
 */
export function kubectlItemsOf(value: unknown, isItem: boolean): readonly unknown[] | undefined {
  if (!isObject(value) || typeof value["kind"] !== "string") return undefined;
  const { kind, apiVersion, items } = value;
  if (items === null && !isItem) return [];
  if (!Array.isArray(items)) return undefined;
  return items.map((item: unknown) =>
    kind !== "List" && isObject(item) && !item["kind"] && !item["apiVersion"]
      ? { ...item, apiVersion, kind: kind.replace(/List$/, "") }
      : item,
  );
}
