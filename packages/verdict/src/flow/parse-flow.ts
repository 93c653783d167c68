import { isObject, parseProtocol, PROTOCOL_NAMES, PROTOCOL_NUMBERS } from "@bulrush/model";
import type { Flow, FlowEnd } from "./flow.ts";
import type { KnownEnds } from "./known-ends.ts";

/** An unvalidated flow from the command line or a flows file. The field names match the file format. */
export interface FlowText {
  readonly from: unknown;
  readonly to: unknown;
  readonly protocol: unknown;
  readonly port?: unknown;
  readonly sourcePort?: unknown;
  readonly icmpType?: unknown;
  readonly icmpCode?: unknown;
  readonly ipVersion?: unknown;
  /** An `OriginalDestination`. Set by `Services.targetsOf`, never by the user. */
  readonly original?: unknown;
  /** As in `Flow`. Also set only by `Services.targetsOf`. */
  readonly aliases?: unknown;
}

export type ParsedFlow = { readonly flow: Flow } | { readonly problem: string };

/** Protocols for which a flow must specify a port. Includes UDP-Lite, although policy rules cannot match its ports. */
const PROTOCOLS_WITH_PORTS: ReadonlySet<string> = new Set(["tcp", "udp", "sctp", "udplite"]);

/** Validates a user-supplied flow. Returns the parsed flow or an error message; never throws. */
export function parseFlow(text: FlowText, ends: KnownEnds): ParsedFlow {
  const source = parseEnd(text.from, "from", ends);
  if (typeof source === "string") return { problem: source };
  const destination = parseEnd(text.to, "to", ends);
  if (typeof destination === "string") return { problem: destination };
  const protocol = parseProtocol(text.protocol);
  if (protocol === undefined)
    return {
      problem: `Unknown protocol ${JSON.stringify(text.protocol)}; expected ${[...PROTOCOL_NUMBERS.keys()].join(", ")} or a number`,
    };
  const numbers: Record<string, number> = {};
  for (const [name, value, max] of [
    ["port", text.port, 65535],
    ["sourcePort", text.sourcePort, 65535],
    ["icmpType", text.icmpType, 255],
    ["icmpCode", text.icmpCode, 255],
  ] as const) {
    if (value === undefined || value === null || value === "") continue;
    const number =
      typeof value === "number" ? value : typeof value === "string" && /^\d{1,5}$/.test(value) ? Number(value) : NaN;
    if (!Number.isInteger(number) || number < 0 || number > max)
      return { problem: `Invalid ${name} ${JSON.stringify(value)}; expected a number from 0 to ${max}` };
    numbers[name] = number;
  }
  const { port, sourcePort, icmpType, icmpCode } = numbers;
  const name = typeof protocol === "number" ? PROTOCOL_NAMES.get(protocol) : protocol;
  if (name !== undefined && PROTOCOLS_WITH_PORTS.has(name) && port === undefined)
    return { problem: `A flow of protocol ${name} needs a port` };
  const ipVersion = ([4, 6] as const).find((version) => version === text.ipVersion || `${version}` === text.ipVersion);
  if (ipVersion === undefined && (text.ipVersion ?? "") !== "")
    return { problem: `Invalid IP version ${JSON.stringify(text.ipVersion)}; expected 4 or 6` };
  const icmp =
    icmpType === undefined ? undefined : { type: icmpType, ...(icmpCode !== undefined && { code: icmpCode }) };
  return {
    flow: {
      source,
      destination,
      protocol,
      ...(port !== undefined && { port }),
      ...(sourcePort !== undefined && { sourcePort }),
      ...(icmp !== undefined && { icmp }),
      ...(ipVersion !== undefined && { ipVersion }),
      ...(isObject(text.original) && { original: text.original }),
      ...(Array.isArray(text.aliases) && { aliases: text.aliases.map(String) }),
    },
  };
}

/** Resolves the source or destination of a flow, or returns an error message. */
function parseEnd(value: unknown, field: string, ends: KnownEnds): FlowEnd | string {
  if (typeof value !== "string" || value === "")
    return `No "${field}" in the flow; expected namespace/pod, an address, node:NAME or hostendpoint:NODE/NAME`;
  const end = ends.find(value, field);
  return "problem" in end ? end.problem : end;
}
