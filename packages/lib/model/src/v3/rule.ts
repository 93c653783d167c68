/** Rules of Calico policies and profiles. */
import { parseCidr } from "@bulrush/ip";
import * as v from "valibot";
import {
  anyCaseOf,
  type Check,
  type Constraint,
  constraint,
  describe,
  enforceable,
  expect,
  type Infer,
  inspect,
  integer,
  intOrString,
  list,
  maxItems,
  oneOf,
  openApi,
  refine,
  required,
  type Schema,
  strictObject,
  string,
  warning,
} from "../schema/builders.ts";
import {
  annotations,
  dnsLabel,
  dnsSubdomain,
  masked,
  net,
  netWhere,
  orEmpty,
  ruleNamespaceSelector,
  rulePort,
  safeName,
  selector,
} from "../schema/formats.ts";
import { domainPattern } from "../v1/domain-name.ts";
import { isNumericPort, parseProtocol, protocolNumber } from "../v1/protocol.ts";
import { isPresent } from "./json-object.ts";

const SIDES = ["source", "destination"] as const;
const PORT_FIELDS = ["ports", "notPorts"] as const;
const NET_FIELDS = ["nets", "notNets"] as const;
const SELECTOR_FIELDS = ["selector", "notSelector", "namespaceSelector"] as const;

const PROTOCOL_FORMS = "a protocol number or TCP, UDP, ICMP, ICMPv6, SCTP or UDPLite";

const protocol = intOrString(
  expect(PROTOCOL_FORMS, (value) => parseProtocol(value) !== undefined, {
    minimum: 1,
    maximum: 255,
    pattern:
      "^([0-9]{1,3}|[Tt][Cc][Pp]|[Uu][Dd][Pp]|[Ii][Cc][Mm][Pp]|[Ii][Cc][Mm][Pp][Vv]6|[Ss][Cc][Tt][Pp]|[Uu][Dd][Pp][Ll][Ii][Tt][Ee])$",
  }),
);

const ruleNet = string(net, enforceable(masked));

/** An entry of `notNets`. A /0 is rejected, because it would make a Deny rule match nothing. */
const excludedNet = refine(
  ruleNet,
  netWhere("a network smaller than /0", ({ prefixLength }) => prefixLength > 0),
  openApi({ pattern: "^([^/]*|.*/[0-9]*[1-9][0-9]*)$" }),
);

/**
 * Maximum total length of a rule's service account names, including 4 characters between names. Conversion combines
 * the names and the rule's other selectors into one selector, which must fit the parser's length limit.
 */
const MAX_ACCOUNT_NAMES_LENGTH = 262_144;

const accountNames = list(
  string(safeName, enforceable(dnsSubdomain)),
  expect(
    `at most ${MAX_ACCOUNT_NAMES_LENGTH} characters of names`,
    (names) => names.join('", "').length <= MAX_ACCOUNT_NAMES_LENGTH,
  ),
);

const celHasNoText = (name: string): string => `(!has(self.${name}) || self.${name} == '')`;
const celHasNoEntries = (name: string): string => `(!has(self.${name}) || size(self.${name}) == 0)`;

/** The API server would otherwise drop a null before the webhook could refuse it: see `noEmptyCondition`. */
function keepsNull<T>(schema: Schema<T>): Schema<T> {
  return v.nullable(schema) as Schema<T>;
}

const serviceAccountMatch = strictObject({ names: keepsNull(accountNames), selector: keepsNull(selector) });

const entityRule = strictObject(
  {
    nets: keepsNull(list(ruleNet)),
    notNets: list(excludedNet),
    selector: keepsNull(selector),
    notSelector: selector,
    namespaceSelector: keepsNull(ruleNamespaceSelector),
    services: keepsNull(
      strictObject(
        { name: string(dnsLabel), namespace: string(orEmpty(dnsLabel)) },
        constraint({ message: "A service match requires a name", field: "name", violated: ({ name }) => !name }),
      ),
    ),
    ports: keepsNull(list(rulePort)),
    notPorts: list(rulePort),
    serviceAccounts: keepsNull(serviceAccountMatch),
    domains: keepsNull(
      describe(
        "Matches the addresses that the pod has resolved for these names. Only in the destination of an egress Allow rule.",
        // An empty list would allow every destination.
        list(
          string(domainPattern),
          expect("at least one domain name", ({ length }) => length > 0, { minItems: 1 }),
        ),
      ),
    ),
  },
  constraint({
    message: "domains cannot be combined with selectors, nets, service accounts or services",
    field: "domains",
    violated: (side) =>
      isPresent(side.domains) &&
      (SELECTOR_FIELDS.some((name) => side[name]) ||
        Boolean(side.nets?.length || side.serviceAccounts || side.services)),
    cel: `!has(self.domains) || (${[
      ...SELECTOR_FIELDS.map(celHasNoText),
      celHasNoEntries("nets"),
      "!has(self.serviceAccounts) && !has(self.services)",
    ].join(" && ")})`,
  }),
  enforceable(
    constraint({
      message: "services cannot be combined with selectors, nets or service accounts",
      violated: (side) =>
        isPresent(side.services) && [
          ...[...SELECTOR_FIELDS, ...NET_FIELDS].filter((name) => side[name]?.length).map((name) => [name]),
          ...(side.serviceAccounts ? [["serviceAccounts"]] : []),
        ],
      cel: `!has(self.services) || (${[
        ...SELECTOR_FIELDS.map(celHasNoText),
        ...NET_FIELDS.map(celHasNoEntries),
        "!has(self.serviceAccounts)",
      ].join(" && ")})`,
    }),
  ),
);
/** The source or destination of a rule. All conditions must match. */
export type EntityRule = Infer<typeof entityRule>;

/** A Service in a destination matches its own ports. One in a source matches only addresses. */
const noPortsWithServices = enforceable(
  constraint<EntityRule>({
    message: "services cannot be combined with ports in a destination",
    violated: (side) =>
      isPresent(side.services) && PORT_FIELDS.filter((name) => side[name]?.length).map((name) => [name]),
    cel: `!has(self.services) || (${PORT_FIELDS.map(celHasNoEntries).join(" && ")})`,
  }),
);

const icmp = strictObject(
  { type: integer(0, 254), code: integer(0, 255) },
  constraint({
    message: "an ICMP code requires an ICMP type",
    field: "code",
    violated: ({ type, code }) => isPresent(code) && !isPresent(type),
    cel: "!has(self.code) || has(self.type)",
  }),
);

const httpPath = strictObject(
  { exact: string(), prefix: string() },
  constraint({ message: "Expected either exact or prefix", violated: ({ exact, prefix }) => !exact === !prefix }),
);

/**
 * Returns a schema for capitalized keywords. Other capitalization is only a warning, because it occurs in objects that
 * bypassed Calico's API server.
 */
export function keyword<const T extends string>(...values: T[]): Schema<T> {
  const spelling = inspect<string>((word, report) => {
    const canonical = word.charAt(0).toUpperCase() + word.slice(1).toLowerCase();
    if (word !== canonical) report(`Treated as "${canonical}"; Calico's API rejects the spelling "${word}"`);
  });
  return refine(anyCaseOf(...values), warning("incorrect-case", spelling));
}

const ruleFields = strictObject({
  action: required(keyword("Allow", "Deny", "Log", "Pass")),
  ipVersion: refine(oneOf(4, 6), openApi({ type: "integer" })),
  protocol,
  notProtocol: protocol,
  icmp,
  notICMP: icmp,
  source: entityRule,
  destination: refine(entityRule, noPortsWithServices),
  http: strictObject({ methods: list(string()), paths: list(httpPath) }),
  metadata: strictObject({ annotations }),
});
export type RuleSpec = Infer<typeof ruleFields>;

interface ProtocolSet {
  /** A CEL expression that is true if the rule's protocol is in the set. */
  readonly cel: string;
  /** Returns whether the rule has a valid protocol that is not in the set. */
  excludes(rule: RuleSpec): boolean;
}

/** Builds TypeScript and CEL tests for whether a rule's protocol is in a set. */
function protocols(...names: string[]): ProtocolSet {
  const numberOf = (value: unknown) => protocolNumber(parseProtocol(value));
  const numbers = names.map(numberOf);
  // List each spelling of the protocol, because lowerAscii() on an unbounded string would exceed the API server's CEL
  // cost limit.
  const literals = names.flatMap((name) => {
    const spellings = new Set([name, name.toLowerCase(), name.toUpperCase(), numberOf(name)]);
    return [...[...spellings].map((text) => `'${text}'`), numberOf(name)];
  });
  return {
    cel: literals.map((literal) => `self.protocol == ${literal}`).join(" || "),
    excludes(rule: RuleSpec): boolean {
      const actual = numberOf(rule.protocol);
      return actual !== undefined && !numbers.includes(actual);
    },
  };
}

const ICMP = protocols("ICMP", "ICMPv6");
const TCP = protocols("TCP");
const WITH_PORTS = protocols("TCP", "UDP", "SCTP");
const PORT_PATHS = SIDES.flatMap((side) => PORT_FIELDS.map((field) => [side, field] as const));
const NET_PATHS = SIDES.flatMap((side) => NET_FIELDS.map((field) => [side, field] as const));

/**
 * The OpenAPI schema for a source or destination with only named ports. A CEL rule over an unbounded list would exceed
 * the cost limit.
 */
const NAMED_PORTS = {
  properties: Object.fromEntries(PORT_FIELDS.map((name) => [name, { items: { maximum: -1, pattern: "[A-Za-z]" } }])),
};

const numericPortsHaveProtocol = inspect<RuleSpec>(
  (rule, report) => {
    if (isPresent(rule.protocol)) return;
    for (const [side, field] of PORT_PATHS) {
      for (const [index, port] of rule[side]?.[field]?.entries() ?? [])
        if (isNumericPort(port)) report("A numeric port needs a protocol: TCP, UDP or SCTP", side, field, index);
    }
  },
  // The API server prints the errors of the closest alternative. The double negation hides the second one's details,
  // so that it prints "protocol: Required value".
  {
    anyOf: [
      { required: ["protocol"] },
      { not: { not: { properties: { source: NAMED_PORTS, destination: NAMED_PORTS } } } },
    ],
  },
);

const singleFamily = inspect<RuleSpec>((rule, report) => {
  let expectedFamily = rule.ipVersion;
  for (const [side, field] of NET_PATHS) {
    for (const [index, text] of rule[side]?.[field]?.entries() ?? []) {
      const family = parseCidr(text)?.family;
      expectedFamily ??= family;
      if (family !== undefined && family !== expectedFamily)
        report(
          `Expected an IPv${expectedFamily} network like the rest of this rule, found "${text}"`,
          side,
          field,
          index,
        );
    }
  }
});

/**
 * Returns a constraint that requires an ICMP protocol for each `icmp` or `notICMP` field for which `applies` is true.
 */
function icmpNeedsProtocol(applies: (match: RuleSpec["icmp"]) => boolean): Constraint<RuleSpec> {
  return {
    message: "ICMP fields need protocol ICMP or ICMPv6",
    violated(rule: RuleSpec) {
      const fields = (["icmp", "notICMP"] as const).filter((field) => applies(rule[field]));
      return fields.length > 0 && (!isPresent(rule.protocol) || ICMP.excludes(rule)) && fields.map((field) => [field]);
    },
  };
}

const anyRule = refine(
  ruleFields,
  constraint(icmpNeedsProtocol((match) => isPresent(match?.type))),
  // An empty ICMP match does not restrict the rule, so a protocol mismatch is not a blocking error.
  enforceable(
    constraint({
      ...icmpNeedsProtocol(isPresent),
      cel: `!(has(self.icmp) || has(self.notICMP)) || (has(self.protocol) && (${ICMP.cel}))`,
    }),
  ),
  constraint({
    message: "HTTP conditions need protocol TCP",
    field: "http",
    violated: (rule) => isPresent(rule.http) && TCP.excludes(rule),
    cel: `!has(self.http) || !has(self.protocol) || ${TCP.cel}`,
  }),
  constraint({
    message: "HTTP conditions need action Allow",
    field: "http",
    violated: (rule) => isPresent(rule.http) && rule.action.toLowerCase() !== "allow",
    cel: "!has(self.http) || self.action == 'Allow'",
  }),
  constraint({
    message: "ports need protocol TCP, UDP or SCTP",
    violated: (rule) => WITH_PORTS.excludes(rule) && PORT_PATHS.filter(([side, field]) => rule[side]?.[field]?.length),
    cel: `!has(self.protocol) || ${WITH_PORTS.cel} || !(${PORT_PATHS.map(
      ([side, field]) => `(has(self.${side}) && has(self.${side}.${field}) && size(self.${side}.${field}) > 0)`,
    ).join(" || ")})`,
  }),
  numericPortsHaveProtocol,
  enforceable(singleFamily),
);

function noServicesIn(side: (typeof SIDES)[number], direction: string): Check<RuleSpec> {
  return enforceable(
    constraint({
      message: `services is not allowed in the ${side} of an ${direction} rule`,
      violated: (rule) => isPresent(rule[side]?.services) && [[side, "services"]],
      cel: `!has(self.${side}) || !has(self.${side}.services)`,
    }),
  );
}

function noDomainsIn(side: (typeof SIDES)[number], where: string): Check<RuleSpec> {
  return constraint({
    message: `domains is not allowed in ${where}`,
    violated: (rule) => isPresent(rule[side]?.domains) && [[side, "domains"]],
    cel: `!has(self.${side}) || !has(self.${side}.domains)`,
  });
}

/** Nothing obliges a pod to look a name up, so a name cannot deny traffic. */
const domainsOnlyAllow = constraint<RuleSpec>({
  message: "domains needs action Allow",
  violated: ({ action, destination }) =>
    isPresent(destination?.domains) && action.toLowerCase() !== "allow" && [["destination", "domains"]],
  cel: "!has(self.destination) || !has(self.destination.domains) || self.action == 'Allow'",
});

const noHttp = constraint<RuleSpec>({
  message: "HTTP conditions are allowed only in ingress rules",
  field: "http",
  violated: (rule) => isPresent(rule.http),
  cel: "!has(self.http)",
});

const servicesHaveNamespace = inspect<RuleSpec>((rule, report) => {
  for (const side of SIDES) {
    const services = rule[side]?.services;
    if (services && !services.namespace)
      report("A service match in a global policy or profile requires a namespace", side, "services", "namespace");
  }
});

const PEER_FIELDS = ["nets", "selector", "namespaceSelector", "services", "serviceAccounts", "domains"] as const;

/**
 * A template that ranges over an empty list writes a field without a value. Taking that for an absent field would let
 * everything through. In a Deny rule, it already fails closed.
 */
const noEmptyCondition = inspect<RuleSpec>((rule, report) => {
  if (!/^(?:allow|pass)$/i.test(rule.action)) return;
  const message = (subject: string): string =>
    `Has no value, so the rule would match every ${subject}; give it one, or remove the field or the rule`;
  for (const name of SIDES) {
    const side: EntityRule = rule[name] ?? {};
    for (const field of onlyNulls(side, PEER_FIELDS)) report(message("peer"), name, field);
    for (const field of onlyNulls(side.serviceAccounts ?? {}, ["names", "selector"]))
      report(message("service account"), name, "serviceAccounts", field);
    if (side.ports === null && !side.services) report(message("port"), name, "ports");
  }
});

/** Returns the fields that are null. Beside one that has a value, a null is only a template's way to omit an option. */
function onlyNulls(conditions: Readonly<Record<string, unknown>>, fields: readonly string[]): string[] {
  const isSet = (value: unknown): boolean => (Array.isArray(value) ? value.length > 0 : Boolean(value));
  return fields.some((name) => isSet(conditions[name])) ? [] : fields.filter((name) => conditions[name] === null);
}

/** Rules in one direction of a policy or profile. A longer list fails validation, but is enforced in full if stored. */
const MAX_RULES = 10_000;

/**
 * Returns the schemas of the ingress and egress rule lists. Outside a namespace, a service match must specify
 * its namespace.
 */
// oxlint-disable-next-line bulrush/declared-return-type -- The spec types are derived from these schemas.
export function ruleFieldsFor(scope: "namespaced" | "global" | "profile") {
  const rule = scope === "namespaced" ? anyRule : refine(anyRule, servicesHaveNamespace);
  const rules = (...checks: Check<RuleSpec>[]) =>
    list(refine(rule, noEmptyCondition, noDomainsIn("source", "a source"), ...checks), maxItems(MAX_RULES));
  const egressDomains = scope === "profile" ? noDomainsIn("destination", "a profile") : domainsOnlyAllow;
  return {
    ingress: describe(
      "Ingress rules, in evaluation order.",
      rules(noServicesIn("destination", "ingress"), noDomainsIn("destination", "an ingress rule")),
    ),
    egress: describe(
      "Egress rules, in evaluation order.",
      rules(noServicesIn("source", "egress"), noHttp, egressDomains),
    ),
  };
}
