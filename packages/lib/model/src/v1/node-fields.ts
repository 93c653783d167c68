/** Returns whether a value is a WireGuard public key: 32 bytes in base64 (44 characters). */
export function isWireguardKey(value: unknown): value is string {
  return typeof value === "string" && /^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/.test(value);
}

/**
 * Parses an AS number from 1 to 4294967295, written as an integer, a decimal string or a `high.low` string (RFC 5396).
 * Returns undefined otherwise. Fractional numbers are rejected because an unquoted `1.10` is indistinguishable from
 * `1.1`.
 */
export function parseAsNumber(value: unknown): number | undefined {
  const text = Number.isInteger(value) ? String(value) : typeof value === "string" ? value : "";
  const dotted = /^([0-9]{1,5})\.([0-9]{1,5})$/.exec(text);
  let number = /^[0-9]{1,10}$/.test(text) ? Number(text) : 0;
  if (dotted !== null && Number(dotted[1]) <= 65_535 && Number(dotted[2]) <= 65_535)
    number = Number(dotted[1]) * 65_536 + Number(dotted[2]);
  return number >= 1 && number <= 0xffff_ffff ? number : undefined;
}
