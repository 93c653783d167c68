/** A `name = value` line of an INI file. */
export interface IniEntry {
  readonly name: string;
  readonly value: string;
  /** Line number, starting at 1. */
  readonly line: number;
}

/** A parsed INI file. Malformed lines are reported and do not affect the other entries. */
export interface IniResult {
  readonly entries: readonly IniEntry[];
  /** The line number (starting at 1) and error message of each malformed line. */
  readonly problems: readonly { readonly line: number; readonly message: string }[];
}

/**
 * Parses INI text with `name = value` or `name: value` lines. `#` and `;` begin a comment at the start of a line or
 * after whitespace, except within a quoted value. Enclosing quotes are removed. Section headers are accepted and
 * ignored.
 */
export function parseIni(text: string): IniResult {
  const entries: IniEntry[] = [];
  const problems: { line: number; message: string }[] = [];
  const lines = text.split(/\r\n|\n|\r/);
  for (const [index, raw] of lines.entries()) {
    const line = index + 1;
    const content = raw.trim();
    if (content === "" || content.startsWith("#") || content.startsWith(";")) continue;
    if (content.startsWith("[")) {
      if (!/^\[[^\]]*\]\s*([#;].*)?$/.test(content))
        problems.push({ line, message: "Section without a closing bracket" });
      continue;
    }
    const separator = content.search(/[=:]/);
    const name = separator < 0 ? "" : content.slice(0, separator).trim();
    if (name === "") problems.push({ line, message: "Expected name = value" });
    else entries.push({ name, value: unquote(content.slice(separator + 1).trim()), line });
  }
  return { entries, problems };
}

function unquote(value: string): string {
  const quoted = /^(["'])(.*?)\1\s*(?:[#;].*)?$/.exec(value);
  if (quoted !== null) return quoted[2] ?? "";
  const comment = value.search(/(^|\s)[#;]/);
  return (comment < 0 ? value : value.slice(0, comment)).trim();
}
