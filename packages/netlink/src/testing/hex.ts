/** Decodes a hex string, ignoring whitespace. */
export function unhex(text: string): Uint8Array {
  return Uint8Array.from(Buffer.from(text.replaceAll(/\s/g, ""), "hex"));
}

/** Formats bytes as hex with four bytes per line, matching netlink's alignment. */
export function hexLines(bytes: Uint8Array): string {
  const words: string[] = [];
  for (let i = 0; i < bytes.length; i += 4) words.push(Buffer.from(bytes.subarray(i, i + 4)).toString("hex"));
  return words.join("\n");
}
