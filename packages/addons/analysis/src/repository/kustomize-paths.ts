/** Finds the paths in the fields of a kustomization. Kustomize ignores the case of a field's name. */
import { isObject } from "@bulrush/model";

/** The fields of a kustomization or of a built-in plugin that hold paths, or objects with such fields. */
const PATH_FIELD =
  /^(?:resources|bases|components|crds|configurations|generators|transformers|validators|openapi|replacements|patches(?:StrategicMerge|Json6902)?|(?:configMap|secret)Generator|paths?|files|envs?|targetFilePath)$/iu;
export const PLUGIN_FIELD: RegExp = /^(?:generators|transformers|validators)$/iu;
/** Matches a URL, or a Git repository in one of the short forms. */
export const REMOTE: RegExp = /^(?:[\w+]+:(?::|\/\/)|[\w.-]+@[\w.-]+[:/]|github\.com[:/])\S*$/i;

/** Returns the replacement of a path or inline entry, or undefined to remove it. */
type Replace = (entry: string, field: string) => string | undefined;

/** Returns whether an entry is a patch or a plugin configuration instead of a path. */
export function isInline(entry: string): boolean {
  const resemblesYaml = /\n|^\s*\{|: /.test(entry);
  const mayLeaveDirectory = /^\/|(?:^|\/)\.\.\//.test(entry);
  return resemblesYaml && !mayLeaveDirectory;
}

/** Returns a copy of a kustomization in which `replace` has replaced or removed every path and inline entry. */
export function mapPaths(value: unknown, replace: Replace, field = ""): unknown {
  if (typeof value === "string") return mapEntry(value, replace, field);
  if (Array.isArray(value)) {
    const items = value.map((item) => mapPaths(item, replace, field));
    return items.filter((item) => item !== undefined);
  }
  if (!isObject(value)) return value;
  const fields = Object.entries(value).map(([name, content]) => {
    const mapped = PATH_FIELD.test(name) ? mapPaths(content, replace, name) : content;
    return [name, mapped];
  });
  return Object.fromEntries(fields);
}

function mapEntry(entry: string, replace: Replace, field: string): string | undefined {
  // An entry of a generator's `files` may have the form "key=path".
  const key = /^files$/iu.test(field) ? entry.slice(0, entry.indexOf("=") + 1) : "";
  const path = replace(entry.slice(key.length), field);
  return path === undefined ? undefined : key + path;
}
