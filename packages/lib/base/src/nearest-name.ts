import leven from "leven";

/**
 * Returns the candidate closest to a misspelled name, or undefined if none is close. Ignores case, `_`, `-` and `.`.
 *
 * @param maxEdits The default is 2, or more for a long name.
 */
export function nearestName(name: string, candidates: Iterable<string>, maxEdits?: number): string | undefined {
  const folded = fold(name);
  let best: string | undefined;
  let bestDistance = (maxEdits ?? Math.max(2, Math.floor(folded.length / 4))) + 1;
  for (const candidate of candidates) {
    if (folded.length - candidate.length >= bestDistance) continue;
    const other = fold(candidate);
    const edits = leven(folded, other, { maxDistance: Math.ceil(bestDistance) + 1 });
    // Swapping two letters takes two edits, but is a likelier mistake than any other two.
    const distance = edits === 2 && sorted(folded) === sorted(other) ? 1.5 : edits;
    if (distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}

function sorted(name: string): string {
  return name.split("").sort().join("");
}

function fold(name: string): string {
  return name.toLowerCase().replaceAll(/[_.-]/g, "");
}

/** Returns `; did you mean "NAME"?` to end an error message about `name`, or "" if no candidate is near. */
export function spellingHint(name: string, candidates: Iterable<string>): string {
  const nearest = nearestName(name, candidates);
  return nearest === undefined ? "" : `; did you mean "${nearest}"?`;
}
