const utf16 = (text: string): Buffer => Buffer.from(`\ufeff${text}`, "utf16le");

/** The ways in which editors and shells save a text that has LF line ends. */
export const SAVED_FORMS: Readonly<Record<string, (text: string) => string | Uint8Array>> = {
  LF: (text) => text,
  CRLF: (text) => text.replaceAll("\n", "\r\n"),
  CR: (text) => text.replaceAll("\n", "\r"),
  "no final line end": (text) => text.trimEnd(),
  "blank lines": (text) => `\n${text.replaceAll("\n", "\n\n")}`,
  "a UTF-8 byte order mark": (text) => `\ufeff${text}`,
  "UTF-16LE and CRLF": (text) => utf16(text.replaceAll("\n", "\r\n")),
  "UTF-16BE": (text) => utf16(text).swap16(),
};
