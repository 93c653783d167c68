export const SQLITE_CORRUPT = 11;
const SQLITE_NOTADB = 26;

/** Returns whether an error shows a corrupt SQLite file, or a stored value that is no longer JSON. */
export function isDamage(error: unknown): boolean {
  // An error from a worker thread has lost its name, but not its stack.
  const { errcode = 0, stack = "" } = error as { errcode?: number; stack?: string };
  return /^SyntaxError.*\bJSON\b/s.test(stack) || [SQLITE_CORRUPT, SQLITE_NOTADB].includes(errcode & 0xff);
}
