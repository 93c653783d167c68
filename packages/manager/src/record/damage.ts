/** Returns whether an error shows SQLITE_CORRUPT, SQLITE_NOTADB, or a value that is no longer JSON. */
export function isDamage(error: unknown): boolean {
  // An error from a worker thread has lost its name, but not its stack.
  const { errcode = 0, stack = "" } = error as { errcode?: number; stack?: string };
  return stack.startsWith("SyntaxError") || [11, 26].includes(errcode & 0xff);
}
