/** The options without a value that may precede the command name. */
const LEADING_FLAGS: ReadonlySet<string> = new Set(["-A", "--all-namespaces", "-h", "--help", "--version"]);

/** The commands whose first argument is another command. */
const PREFIXES: readonly string[] = ["help", "debug"];

/**
 * Separates the command, such as `status` or `help debug drift`, from the other words. As in kubectl, options may
 * precede it: `--context prod status`.
 */
export function splitCommand(argv: readonly string[]): { readonly path: string[]; readonly rest: string[] } {
  const path: string[] = [];
  const rest = [...argv];
  let index = 0;
  for (let word = rest[0]; word !== undefined; word = rest[index]) {
    if (word.startsWith("-")) index += /^(?:-\w|--[\w-]+)$/.test(word) && !LEADING_FLAGS.has(word) ? 2 : 1;
    else {
      path.push(word);
      rest.splice(index, 1);
      if (!PREFIXES.includes(word)) break;
    }
  }
  return { path, rest };
}
