/** The DSCP values of Default Forwarding (RFC 2474) and Expedited Forwarding (RFC 3246). */
const NAMED: Readonly<Record<string, number>> = { DF: 0, EF: 46 };

/**
 * Parses a DSCP: 0 to 63 as a number or a string, or one of the case-insensitive names DF, EF, AF11 to AF43 (RFC 2597)
 * and CS0 to CS7. Returns undefined for any other value.
 */
export function parseDscp(value: unknown): number | undefined {
  const text = Number.isInteger(value) ? String(value) : typeof value === "string" ? value : "";
  const name = text.trim().toUpperCase();
  if (/^\d{1,2}$/.test(name)) return Number(name) <= 63 ? Number(name) : undefined;
  if (Object.hasOwn(NAMED, name)) return NAMED[name];
  const assured = /^AF([1-4])([1-3])$/.exec(name);
  if (assured !== null) return Number(assured[1]) * 8 + Number(assured[2]) * 2;
  const selector = /^CS([0-7])$/.exec(name);
  return selector === null ? undefined : Number(selector[1]) * 8;
}
