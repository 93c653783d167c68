/** A port number (`80`), an inclusive port range (`"8000:8999"`) or a port name. */
export type Port = number | string;

/** A protocol number (1-255) or a lower-case name: tcp, udp, icmp, icmpv6, sctp, udplite. */
export type Protocol = number | string;

/** Protocol numbers (IANA) of the names that rules may use. */
export const PROTOCOL_NUMBERS: ReadonlyMap<string, number> = new Map([
  ["icmp", 1],
  ["tcp", 6],
  ["udp", 17],
  ["icmpv6", 58],
  ["sctp", 132],
  ["udplite", 136],
]);

export const PROTOCOL_NAMES: ReadonlyMap<number, string> = new Map(
  [...PROTOCOL_NUMBERS].map(([name, number]) => [number, name]),
);

/**
 * ICMPv6 types that IPv6 needs in order to work: multicast listener discovery (130 to 132, 143) and router and neighbor
 * discovery (133 to 136). See RFC 4890, section 4.4.1.
 */
export const LINK_LOCAL_TYPES: readonly number[] = [130, 131, 132, 133, 134, 135, 136, 143];

/** The fixed ranges from which the AWS VPC CNI numbers a pod's second veth, for egress in the IP version that it lacks. */
export const SECOND_VETH_CIDRS = { 4: "169.254.172.0/22", 6: "fd00::ac:0/118" } as const;

/** The protocols for which rules can match ports: TCP, UDP and SCTP. */
const PROTOCOLS_WITH_PORTS: ReadonlySet<number> = new Set([6, 17, 132]);

/** Returns the IANA number of a protocol number or lowercase name, or undefined if the protocol is invalid. */
export function protocolNumber(value: unknown): number | undefined {
  if (typeof value === "number") return Number.isInteger(value) && value >= 1 && value <= 255 ? value : undefined;
  return typeof value === "string" ? PROTOCOL_NUMBERS.get(value) : undefined;
}

/** Returns whether a protocol name or number is TCP, UDP or SCTP. */
export function hasPorts(value: unknown): boolean {
  const number = protocolNumber(value);
  return number !== undefined && PROTOCOLS_WITH_PORTS.has(number);
}

/** Converts a v3 protocol (a number or case-insensitive name) to its v1 form. Returns undefined if it is invalid. */
export function parseProtocol(value: unknown): Protocol | undefined {
  if (typeof value !== "string") return protocolNumber(value);
  if (/^\d{1,3}$/.test(value)) return protocolNumber(Number(value));
  const name = value.toLowerCase();
  return PROTOCOL_NUMBERS.has(name) ? name : undefined;
}

/** Matches a valid port name (RFC 6335, section 5.1). */
export const PORT_NAME = /^(?=.{1,15}$)(?=.*[a-z])(?!.*--)[a-z0-9](?:[-a-z0-9]*[a-z0-9])?$/;

/** Converts `80`, `"80"`, `"80:90"` or a name to its v1 form. Returns undefined if the port is invalid. */
export function parsePort(value: unknown): Port | undefined {
  if (typeof value === "number") return Number.isInteger(value) && value >= 1 && value <= 65_535 ? value : undefined;
  if (typeof value !== "string") return undefined;
  const range = /^(\d{1,5})(?::(\d{1,5}))?$/.exec(value);
  if (range === null) return PORT_NAME.test(value) ? value : undefined;
  const first = Number(range[1]);
  const last = Number(range[2] ?? first);
  if (first < 1 || first > last || last > 65_535) return undefined;
  return first === last ? first : `${first}:${last}`;
}

/** Returns whether a port is a number or range rather than a name. */
export function isNumericPort(port: Port): boolean {
  return typeof port === "number" || /^[\d:]+$/.test(port);
}
