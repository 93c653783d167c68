/** Joins the first `max` names with commas and counts the rest: "a, b and 3 more". Returns "" for no names. */
export function formatList(names: readonly string[], max = 5): string {
  const shown = names.slice(0, max).join(", ");
  return names.length > max ? `${shown} and ${names.length - max} more` : shown;
}
