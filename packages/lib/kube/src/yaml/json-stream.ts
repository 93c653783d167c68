import { tryParseJson } from "@bulrush/base";

/** Parses JSON objects that follow each other, as `jq` prints them. Returns undefined for any other text. */
export function parseJsonStream(text: string): { readonly value: unknown; readonly offset: number }[] | undefined {
  const objects: { value: unknown; offset: number }[] = [];
  let depth = 0;
  let offset = 0;
  let isInString = false;
  for (let i = 0; i < text.length; i++) {
    const char = text.charAt(i);
    if (isInString) {
      if (char === "\\") i++;
      else isInString = char !== '"';
    } else if (char === "{") {
      if (depth === 0) offset = i;
      depth++;
    } else if (depth === 0) {
      if (!" \t\r\n".includes(char)) return undefined;
    } else if (char === '"') {
      isInString = true;
    } else if (char === "}") {
      depth--;
      if (depth > 0) continue;
      const value = tryParseJson(text.slice(offset, i + 1));
      if (value === undefined) return undefined;
      objects.push({ value, offset });
    }
  }
  return depth === 0 && objects.length > 0 ? objects : undefined;
}
