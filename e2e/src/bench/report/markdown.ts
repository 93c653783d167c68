export const NOT_MEASURED = "The published run does not include these measurements.";

/** Returns a Markdown table whose columns are right-aligned, except for the first `textColumns`. */
export function table(header: readonly string[], rows: readonly (readonly string[])[], textColumns = 1): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  const alignments = `|${"---|".repeat(textColumns)}${"--:|".repeat(header.length - textColumns)}`;
  return [line(header), alignments, ...rows.map(line)].join("\n");
}

/**
 * Replaces the text between each `<!-- generated: NAME -->` and the next `<!-- end -->`. Throws if a marker is missing.
 */
export function fillBlocks(page: string, blocks: Readonly<Record<string, string>>): string {
  return Object.entries(blocks).reduce((text, [name, content]) => {
    const marker = `<!-- generated: ${name} -->`;
    const block = new RegExp(`${marker}(?:(?!<!-- generated:)[^])*?<!-- end -->`);
    if (!block.test(text)) throw new Error(`Cannot find "${marker}" and its "<!-- end -->"`);
    return text.replace(block, () => `${marker}\n\n${content}\n\n<!-- end -->`);
  }, page);
}
