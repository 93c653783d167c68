/** Protocols that nft recognizes by keyword, independently of /etc/protocols. */
const NUMBERS: ReadonlyMap<string, number> = new Map([
  ["icmp", 1],
  ["tcp", 6],
  ["udp", 17],
  ["dccp", 33],
  ["esp", 50],
  ["ah", 51],
  ["icmpv6", 58],
  ["comp", 108],
  ["sctp", 132],
  ["udplite", 136],
]);
const NAMES: ReadonlyMap<number, string> = new Map(Array.from(NUMBERS, ([name, number]) => [number, name]));

/** Returns the IP protocol number for a name or number, or `undefined` if the value is invalid. */
export function protocolNumber(value: string | number): number | undefined {
  if (typeof value === "number") return value >= 0 && value <= 255 && Number.isInteger(value) ? value : undefined;
  const named = NUMBERS.get(value);
  if (named !== undefined) return named;
  return /^(0|[1-9][0-9]{0,2})$/.test(value) ? protocolNumber(Number(value)) : undefined;
}

/** Returns the nft keyword for a protocol, or its number as a string if there is no keyword. */
export function protocolText(number: number): string {
  return NAMES.get(number) ?? String(number);
}
