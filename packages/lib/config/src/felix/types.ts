import { parseDurationNs } from "@bulrush/base";
import { canonicalCidr, formatAddress, parseAddress } from "@bulrush/ip";
import { parseDscp } from "../dscp.ts";
import {
  arrayField,
  durationField,
  type FieldCodec,
  integerField,
  integerOrStringField,
  objectField,
  stringField,
  withRule,
} from "../field.ts";
import { invalid } from "../invalid-value.ts";
import type { SettingType } from "../setting.ts";
import { int, listOf, matching, oneOf, optional, refine, stringType, text, seconds } from "../types.ts";

const UINT32_MAX = 0xffff_ffff;
/** Routing tables in all ranges together. A setting with more is invalid. */
const MAX_ROUTE_TABLES = 65_535;
/** Maximum number of route table ranges, which bounds the cost of the CEL rule that sums them. */
const MAX_TABLE_RANGES = 1000;

/** An inclusive range. */
type Range = { readonly first: number; readonly last: number };

/** A host port that stays open regardless of policy. */
export interface FailsafePort {
  readonly protocol: "tcp" | "udp" | "sctp";
  readonly port: number;
  /** Opens the failsafe port only to peers in this CIDR. */
  readonly net?: string;
}

/** An integer from 1 to `max`. Rejects `none`. */
export function positive(max: number): SettingType<number> {
  const { label, field, parse } = int({ min: 1, max });
  return { label, field, parse };
}

export const toggle = oneOf(["Enabled", "Disabled"]);
/** An Enabled/Disabled setting whose FelixConfiguration field is case-sensitive, as it is in Calico's CRD. */
export const strictToggle = { ...toggle, field: stringField({ enum: ["Enabled", "Disabled", ""] }) };
export const uint32 = int({ min: 0, max: UINT32_MAX });
export const mtu = int({ min: 0, max: 65_535 });
export const routePriority = positive(2_147_483_646);
export const absolutePath = matching("absolute path", /^\//);
export const interfaceName = matching("interface name", /^[^\s/*]{1,15}$/);
export const interfacePrefixes = refine(
  listOf(matching("interface prefix", /^[\w-]{1,15}$/)),
  (list) => list.length > 0,
  "is empty",
);

export function countBits(mask: number): number {
  return mask.toString(2).replaceAll("0", "").length;
}

export const markMask = refine(uint32, (mask) => countBits(mask) >= 5, "has fewer than five bits set");

const featureOverride = stringType("Feature=true or Feature=false", (input) => {
  const [, name, value = ""] = /^([\w-]+)=(|true|false|t|f|1|0)$/i.exec(input) ?? [];
  return name === undefined ? invalid("is not Feature=true or Feature=false") : { name, isOn: /^[t1]/i.test(value) };
});

/** Overrides of Felix's feature detection. An empty value, which asks for detection, counts as false. */
export const featureOverrides = listOf(featureOverride);

/** Together with the prefix `openstack-region-`, a region must be a DNS label. */
const REGION = /^([a-z0-9]([-a-z0-9]{0,44}[a-z0-9])?)?$/;
export const region = { ...matching("region name", REGION), field: stringField({ pattern: REGION.source }) };

export function address(family: 4 | 6): SettingType<string | undefined> {
  const type = stringType(`IPv${family} address`, (input) => {
    const parsed = parseAddress(input);
    return parsed?.family === family ? formatAddress(parsed) : invalid(`is not an IPv${family} address`);
  });
  return optional(type);
}

function parseCidr(input: string): string {
  return canonicalCidr(input) ?? invalid("is not a valid CIDR");
}

/** Returns the setting type of a list of CIDRs or addresses. `pattern` restricts the items of the resource field. */
export function cidrs(pattern?: string): SettingType<readonly string[]> {
  const anyOf = ["cidr", "ipv4", "ipv6"].map((format) => ({ format }));
  return listOf(stringType("CIDR", parseCidr), arrayField(stringField({ anyOf, ...(pattern && { pattern }) })));
}

/** Parses a regular expression, accepting Go's syntax for leading flags and named groups. */
function parseRegExp(input: string): RegExp {
  const [prefix = "", flags = ""] = /^\(\?([imsU]+)\)/.exec(input) ?? [];
  try {
    return new RegExp(input.slice(prefix.length).replaceAll("(?P<", "(?<"), flags.replace("U", ""));
  } catch {
    return invalid("is not a regular expression");
  }
}

export const regExp: SettingType<RegExp> = {
  label: "regular expression",
  // This CEL rule is true for every regular expression that compiles.
  field: withRule(stringField(), "''.matches(self) || !''.matches(self)", "not a regular expression"),
  parse: parseRegExp,
};

export const interfaceMatchers = listOf(
  stringType("name or /regular expression/", (input) =>
    /^\/.*\/$/.test(input) ? parseRegExp(input.slice(1, -1)) : input,
  ),
);

export const dscp: SettingType<number> = {
  label: "DSCP, 0 to 63 or a name",
  zero: 0,
  field: integerOrStringField(0, 63, "^([1-5]?[0-9]|6[0-3]|[Dd][Ff]|[Ee][Ff]|[Aa][Ff][1-4][1-3]|[Cc][Ss][0-7])$"),
  parse: (input) => parseDscp(input) ?? invalid("is not a DSCP"),
};

export const logRate = stringType("N/second, N/minute, N/hour or N/day", (input) => {
  const [, rate, unit] = /^([1-9][0-9]{0,3})\/(second|minute|hour|day)$/.exec(input.toLowerCase()) ?? [];
  if (rate === undefined) invalid("is not a number from 1 to 9999 followed by /second, /minute, /hour or /day");
  return { rate: Number(rate), unit: unit as "second" | "minute" | "hour" | "day" };
});

function parseRange(input: string, pattern: RegExp, max: number): Range {
  const [, from, to = from] = pattern.exec(input) ?? [];
  const first = Number(from);
  const last = Number(to);
  return first >= 1 && first <= last && last <= max ? { first, last } : invalid(`is not a range within 1 to ${max}`);
}

export const portRange: SettingType<Range> = {
  label: "port or first:last",
  field: integerOrStringField(1, 65_535, "^[1-9][0-9]{0,4}(:[0-9]{1,5})?$"),
  parse: (input) => parseRange(input, /^(\d+)(?::(\d+))?$/, 65_535),
};

/** Returns the setting type for a range of routing table IDs between 1 and `limit`. */
export function tableRange(limit: number): SettingType<Range> {
  const table = integerField(1, limit);
  const field = objectField({ min: table, max: table }, ["min", "max"], ({ min, max }) =>
    Number(min) <= Number(max) ? `${min}-${max}` : invalid("has min above max"),
  );
  return {
    label: "first-last",
    field: withRule(field, "self.min <= self.max", "min is above max"),
    parse: (input) => parseRange(input, /^(\d+)-(\d+)$/, limit),
  };
}

const tableRangesField = withRule(
  arrayField(tableRange(UINT32_MAX).field, MAX_TABLE_RANGES),
  `self.map(range, range.max - range.min + 1).sum() <= ${MAX_ROUTE_TABLES}`,
  `expected at most ${MAX_ROUTE_TABLES} tables in all ranges together`,
);

export const tableRanges = refine(
  listOf(tableRange(UINT32_MAX), tableRangesField),
  (ranges) => ranges.reduce((sum, { first, last }) => sum + last - first + 1, 0) <= MAX_ROUTE_TABLES,
  `has more than ${MAX_ROUTE_TABLES} tables`,
);

const failsafePort = stringType("[protocol:][network:]port", (input): FailsafePort => {
  const [, protocol = "tcp", net, port] = /^(?:(tcp|udp|sctp):)?(?:(.*[.:].*):)?(\d+)$/.exec(input.toLowerCase()) ?? [];
  if (port === undefined || Number(port) > 65_535) invalid("is not [protocol:][network:]port");
  return {
    protocol: protocol as FailsafePort["protocol"],
    port: Number(port),
    ...(net !== undefined && { net: parseCidr(net.replace(/^\[(.*)\]/, "$1")) }),
  };
});

const failsafeNetField: FieldCodec = {
  ...stringField(),
  toText(value) {
    const cidr = value === "" ? "" : parseCidr(stringField().toText(value));
    return cidr.includes(":") ? `[${cidr}]` : cidr;
  },
};

const failsafeField = objectField(
  {
    protocol: stringField({ pattern: "^([Tt][Cc][Pp]|[Uu][Dd][Pp]|[Ss][Cc][Tt][Pp])?$" }),
    port: integerField(0, 65_535),
    net: failsafeNetField,
  },
  ["port"],
  ({ protocol, net, port }) => [protocol.toLowerCase() || "tcp", net, port].filter(Boolean).join(":"),
);

/** The setting type of failsafe port lists. An empty list in a resource means no ports, not the default ports. */
export const failsafePorts = listOf(failsafePort, {
  ...arrayField(failsafeField),
  toText: (value) => arrayField(failsafeField).toText(value) || "none",
});

const timeoutOverride = stringType("name=duration", (input) => {
  const [, name, duration = ""] = /^([^=\s]+)\s*=\s*(\S+)$/.exec(input) ?? [];
  const ns = parseDurationNs(/^[0-9.]+$/.test(duration) ? `${duration}s` : duration);
  return name === undefined || ns === undefined ? invalid("is not name=duration") : { name, timeoutMs: ns / 1e6 };
});

const timeoutField = objectField(
  { name: stringField({ minLength: 1 }), timeout: stringField(durationField(1).schema) },
  ["name", "timeout"],
  ({ name, timeout }) => `${name}=${timeout}`,
);

export const timeoutOverrides = listOf(timeoutOverride, arrayField(timeoutField));

/** A DNS resolver: an IP address, or a Service that stands for its cluster IPs. */
export const dnsServer = refine(
  text("IP address or k8s-service:NAMESPACE/NAME"),
  (server) => parseAddress(server) !== undefined || /^k8s-service:[a-z0-9-]+\/[a-z0-9-]+$/.test(server),
  "is neither an IP address nor k8s-service:NAMESPACE/NAME",
);

/** An interval in seconds, or "auto" to let the agent choose. A FelixConfiguration omits its field for that. */
export const secondsOrAuto: SettingType<number | "auto"> = {
  ...seconds(),
  label: "seconds or auto",
  parse: (input, context) => (input.toLowerCase() === "auto" ? "auto" : seconds().parse(input, context)),
};
