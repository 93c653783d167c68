/** Reads `.bulrushignore`. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { decodeText } from "@bulrush/base";
import ignore from "ignore";

const IGNORE_FILE = ".bulrushignore";
/** Matches a pattern with so many wildcards in one name that matching it could take hours. */
const SLOW_PATTERN = /\*(?:[^*/]+\*+){4}/;

/** Returns whether a file is ignored, given its path relative to a directory of the input. */
export type IgnoreTest = (path: string) => boolean;

interface IgnoreRules {
  /** The absolute path of the ignore file, if there is one. */
  readonly file?: string;
  readonly ignores: IgnoreTest;
}

/** Compiles patterns in gitignore syntax. They do not match a path that leaves their directory. */
export function ignoreTest(patterns: string): IgnoreTest {
  if (patterns === "") return () => false;
  const rules = ignore({ ignorecase: false }).add(patterns.split(/\r?\n/).filter((it) => !SLOW_PATTERN.test(it)));
  return (path) => ignore.isPathValid(path) && rules.ignores(path);
}

/** Returns an absolute directory and its parents, nearest first, up to the root of its Git working tree if it has one. */
export function ancestorsOf(directory: string): readonly string[] {
  const isTop = dirname(directory) === directory || existsSync(join(directory, ".git"));
  return isTop ? [directory] : [directory, ...ancestorsOf(dirname(directory))];
}

/** Reads the nearest ignore file in or above a directory. A file that ignores the directory itself does not apply. */
export function readIgnoreRules(directory: string): IgnoreRules {
  for (const parent of ancestorsOf(resolve(directory))) {
    const file = join(parent, IGNORE_FILE);
    const test = ignoreTest(readOptional(file));
    const prefix = relative(parent, directory);
    if (existsSync(file) && !test(`${prefix}/`)) return { file, ignores: (path) => test(join(prefix, path)) };
  }
  return { ignores: () => false };
}

/** The ignore rules of one directory before and after a change. */
export interface IgnoreChange {
  readonly baseline: IgnoreTest;
  readonly proposed: IgnoreTest;
}

/** Pairs the rules of the baseline's paths with those of the proposed state's paths, by position. */
export function ignoreRulesOfChange(baseline: readonly string[], proposed: readonly string[]): readonly IgnoreChange[] {
  const directoryOf = (path: string): string =>
    resolve(existsSync(path) && statSync(path).isDirectory() ? path : dirname(path));
  const depthOf = (directory: string): number => directory.split("/").length;
  return proposed.map(directoryOf).map((path, i) => {
    const old = directoryOf(baseline[i] ?? path);
    const before = readIgnoreRules(old);
    const after = readIgnoreRules(path);
    // A baseline that was copied into the working tree of the change would otherwise inherit the new rules.
    const isInherited = before.file === after.file && depthOf(old) > depthOf(path);
    return { baseline: isInherited ? () => false : before.ignores, proposed: after.ignores };
  });
}

/** Ignores only what both copies ignore. A new rule could otherwise remove a policy that decides a changed connection. */
export function commonIgnoreRules({ baseline, proposed }: IgnoreChange): IgnoreChange {
  const ignores: IgnoreTest = (path) => baseline(path) && proposed(path);
  return { baseline: ignores, proposed: ignores };
}

/** Returns the text of a configuration file, or "" if it is not a regular file of at most 1 MiB. */
function readOptional(file: string): string {
  try {
    const stat = statSync(file);
    return stat.isFile() && stat.size <= 1024 * 1024 ? decodeText(readFileSync(file)) : "";
  } catch {
    return "";
  }
}
