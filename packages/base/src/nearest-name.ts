import leven from "leven";

/**
 * Returns the candidate closest to a misspelled name, or undefined if none is close. Ignores case, `_`, `-` and `.`.
 */
export function nearestName(name: string, candidates: Iterable<string>): string | undefined {
  const folded = fold(name);
  let best: string | undefined;
  let bestDistance = Math.max(2, Math.floor(folded.length / 4)) + 1;
  for (const candidate of candidates) {
    if (folded.length - candidate.length >= bestDistance) continue;
    const distance = leven(folded, fold(candidate), { maxDistance: bestDistance });
    if (distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}

function fold(name: string): string {
  return name.toLowerCase().replaceAll(/[_.-]/g, "");
}
