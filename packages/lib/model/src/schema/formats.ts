/** Formats that several schemas share: names, addresses, ports and selectors. */
import { canonicalCidr, type Cidr, containsCidr, type Family, isMasked, parseAddress, parseCidr } from "@bulrush/ip";
import {
  AUTHORED_BOUNDS,
  MAX_LABEL_LENGTH,
  normalizeSelector,
  Op,
  tryParseSelectorCached,
  type SelectorBounds,
  type SelectorNode,
} from "@bulrush/selector";
import { isWireguardKey } from "../v1/node-fields.ts";
import { parsePort, PORT_NAME } from "../v1/protocol.ts";
import { NAMESPACE_LABEL_PREFIX } from "../v1/well-known.ts";
import { isPresent } from "../v3/json-object.ts";
import {
  type Check,
  constraint,
  enforceable,
  expect,
  type Format,
  inspect,
  integer,
  intOrString,
  oneOf,
  openApi,
  record,
  refine,
  string,
} from "./builders.ts";

/** Applies a check only to non-empty strings, and leaves it out of the CRD. */
export function orEmpty({ expects, test }: Format): Format {
  return expect(expects, (value) => value === "" || test(value));
}

/** Creates a regular expression check that is not included in the CRD. */
export function matching(expects: string, regex: RegExp, maxLength = Infinity): Format {
  return expect(expects, (value) => value.length <= maxLength && regex.test(value));
}

/** Creates a regular expression check that is included in the CRD, so the expression must be valid RE2. */
export function pattern(expects: string, regex: RegExp): Check<string> {
  return { ...matching(expects, regex), openApi: { pattern: regex.source } };
}

export function maxLength(max: number): Check<string> {
  return enforceable(expect(`at most ${max} characters`, (value) => value.length <= max, { maxLength: max }));
}

export const nonEmpty = expect<string>("a non-empty string", (value) => value !== "", { minLength: 1 });

/** Regular expression sources for an RFC 1123 DNS label and subdomain. */
export const LABEL = "[a-z0-9](?:[-a-z0-9]*[a-z0-9])?";
export const SUBDOMAIN = `${LABEL}(?:\\.${LABEL})*`;
const QUALIFIED_NAME = "[A-Za-z0-9](?:[-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?";
const LABEL_KEY = `^(?:(?=[^/]{1,253}/)${SUBDOMAIN}/)?${QUALIFIED_NAME}$`;

export const dnsLabel = matching("a name of at most 63 lower-case letters, digits and -", new RegExp(`^${LABEL}$`), 63);
export const dnsSubdomain = matching(
  "a name of at most 253 lower-case letters, digits, - and .",
  new RegExp(`^${SUBDOMAIN}$`),
  253,
);
/** Accepts any name that is safe in a key path or selector. Less strict than {@link dnsSubdomain}. */
export const safeName = matching(
  "up to 253 lower-case letters, digits, - and .",
  /^[a-z0-9](?:[-a-z0-9.]{0,251}[a-z0-9])?$/,
);
export const v1Name = matching("a name of 1 to 128 letters, digits and _ . -", /^[\w.-]{1,128}$/);
export const portName = matching(
  "a port name of at most 15 lower-case letters, digits and single -, with a letter",
  PORT_NAME,
);
export const hostInterface = pattern(
  '"*" or an interface name of 1 to 15 letters, digits and _ . -',
  /^(\*|[a-zA-Z0-9_.-]{1,15}|)$/,
);
export const labelKey = matching("a label key (a name with an optional DNS subdomain prefix)", new RegExp(LABEL_KEY));
export const labelValue = matching(
  "a label value of at most 63 letters, digits and _ . -",
  new RegExp(`^(?:${QUALIFIED_NAME})?$`),
);

/** Kubernetes' limit on the total size of an object's annotation keys and values. */
const MAX_ANNOTATIONS_SIZE = 262_144;

export const annotations = refine(
  record(
    string(),
    string(
      enforceable(
        matching("an annotation key (a name with an optional DNS subdomain prefix)", new RegExp(LABEL_KEY, "i")),
      ),
    ),
  ),
  enforceable(
    constraint({
      message: `Annotations exceed ${MAX_ANNOTATIONS_SIZE} characters`,
      violated: (map) =>
        Object.entries(map).reduce((size, [key, value]) => size + key.length + value.length, 0) > MAX_ANNOTATIONS_SIZE,
    }),
  ),
);

function formats(...names: string[]): { anyOf: { format: string }[] } {
  return { anyOf: names.map((format) => ({ format })) };
}

export const address = expect<string>(
  "an IP address",
  (text) => parseAddress(text) !== undefined,
  formats("ipv4", "ipv6"),
);

export function addressOf(family: Family): Format {
  return expect(`an IPv${family} address`, (text) => parseAddress(text)?.family === family, formats(`ipv${family}`));
}

/** A CIDR or a bare address. Host bits may be set. */
export const net = expect<string>(
  "an IP network or address",
  (text) => parseCidr(text) !== undefined,
  formats("cidr", "ipv4", "ipv6"),
);

export function netOf(family: Family): Format {
  return expect(`an IPv${family} network or address`, (text) => parseCidr(text)?.family === family);
}

export const canonicalHostNet = expect<string>(
  "a /32 or /128 CIDR in canonical form",
  (text) => text.endsWith(text.includes(":") ? "/128" : "/32") && canonicalCidr(text) === text,
);

/** A network with an explicit prefix length. */
export const cidr = expect<string>(
  "a CIDR",
  (text) => text.includes("/") && parseCidr(text) !== undefined,
  formats("cidr"),
);

/** Creates an additional check on a parsed CIDR. Syntax errors are left for {@link net} to report. */
export function netWhere(expects: string, test: (network: Cidr) => boolean): Check<string> {
  return expect(expects, (text) => {
    const network = parseCidr(text);
    return network === undefined || test(network);
  });
}

export const masked = netWhere("a network without host bits", isMasked);

const LINK_LOCAL = ["169.254.0.0/16", "fe80::/10"].flatMap((text) => parseCidr(text) ?? []);

export const notLinkLocal = netWhere(
  "a network that is not link-local",
  (network) =>
    network.prefixLength === 0 ||
    !LINK_LOCAL.some((local) => containsCidr(local, network) || containsCidr(network, local)),
);

export const macAddress = matching("a MAC address", /^[0-9a-f]{2}(?::[0-9a-f]{2}){5}$/i);
export const wireguardKey = expect<string>("a WireGuard public key in base64", isWireguardKey);
export const portNumber = integer(1, 65_535);
export const kubernetesProtocol = oneOf("TCP", "UDP", "SCTP");

export const rulePort = intOrString(
  expect("a port from 1 to 65535, a range first:last, or a port name", (port) => parsePort(port) !== undefined, {
    minimum: 1,
    maximum: 65_535,
    pattern: "^([1-9][0-9]{0,4}(:[0-9]{1,5})?|[A-Za-z0-9]([-A-Za-z0-9]*[A-Za-z0-9])?)$",
  }),
);

export const enabledOrDisabled = oneOf("Enabled", "Disabled");
export const duration = string(pattern("a duration such as 1m30s", /^([0-9]+(\.[0-9]+)?(ns|us|µs|ms|s|m|h)|0)*$/));
export const timestamp = string(
  matching("an RFC 3339 time", /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/),
  openApi(formats("date-time")),
);

function parsesAsSelector(bounds?: SelectorBounds): Check<string> {
  return inspect((text, report) => {
    const result = tryParseSelectorCached(text, bounds);
    if (!result.ok) report(result.error.message);
  });
}

function hasTerm(text: string, test: (term: SelectorNode) => boolean): boolean {
  const visit = (node: SelectorNode): boolean =>
    node.op === Op.and || node.op === Op.or || node.op === Op.not ? node.operands.some(visit) : test(node);
  const result = tryParseSelectorCached(text, AUTHORED_BOUNDS);
  return result.ok && visit(result.selector.root);
}

function hasGlobal(text: string): boolean {
  return text.includes("global") && hasTerm(text, ({ op }) => op === Op.global);
}

/**
 * The longest label name in a user's selector. Allows for the namespace or service account prefix that conversion adds.
 */
const MAX_AUTHORED_LABEL = MAX_LABEL_LENGTH - NAMESPACE_LABEL_PREFIX.length;

const authoredSelector = string(
  parsesAsSelector(AUTHORED_BOUNDS),
  constraint({
    message: `A label name has more than ${MAX_AUTHORED_LABEL} characters`,
    violated: (text) =>
      text.length > MAX_AUTHORED_LABEL &&
      hasTerm(text, (term) => "label" in term && term.label.length > MAX_AUTHORED_LABEL),
  }),
);

export const selector = refine(
  authoredSelector,
  constraint({ message: "global() is allowed only in the namespaceSelector of a rule", violated: hasGlobal }),
);

export const ruleNamespaceSelector = refine(
  authoredSelector,
  enforceable(
    constraint({
      message: "global() cannot be combined with other terms",
      violated: (text) => hasGlobal(text) && normalizeSelector(text) !== "global()",
    }),
  ),
);

/** A v1 selector. Its size limits are higher than in v3, because conversion combines several selectors. */
export const v1Selector = string(parsesAsSelector());

/** Requires exactly one field of an object to be set. */
export function exactlyOne(message: string, cel?: string): Check<object> {
  const violated = (value: object) => Object.values(value).filter(isPresent).length !== 1;
  return constraint({ message, violated, ...(cel !== undefined && { cel }) });
}
