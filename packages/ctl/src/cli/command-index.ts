/** The options without a value that may precede the command name. */
const LEADING_FLAGS: ReadonlySet<string> = new Set(["-A", "--all-namespaces", "-h", "--help", "--version"]);

/** Returns the index of the command name, which is past the end if `argv` has only options. */
export function commandIndex(argv: readonly string[]): number {
  let index = 0;
  for (let word = argv[0]; word?.startsWith("-"); word = argv[index])
    index += /^(?:-\w|--[\w-]+)$/.test(word) && !LEADING_FLAGS.has(word) ? 2 : 1;
  return index;
}
