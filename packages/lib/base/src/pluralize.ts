/** Formats a count with a noun whose plural ends in "s": "1 node", "2 nodes". */
export function pluralize(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}
