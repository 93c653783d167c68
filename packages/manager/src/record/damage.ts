/** Returns whether an error shows SQLITE_CORRUPT, SQLITE_NOTADB, or a value that is no longer JSON. */
export function isDamage(error: unknown): boolean {
  const { errcode = 0, name } = error as { errcode?: number; name?: string };
  return name === "SyntaxError" || [11, 26].includes(errcode & 0xff);
}
