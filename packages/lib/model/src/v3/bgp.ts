/**
 * BGP resources. An invalid field that only `bulrush-bgp` reads is passed through, so that it can keep the
 * last working version. The checks here also keep strings from injecting BIRD configuration.
 */
import { parseDurationNs } from "@bulrush/base";
import { type Address, type Family, parseAddress, parseCidr } from "@bulrush/ip";
import * as v from "valibot";
import {
  boolean,
  type Check,
  constraint,
  describe,
  enforceable,
  expect,
  expected,
  type Fields,
  type Infer,
  inspect,
  integer,
  intOrString,
  list,
  maxItems,
  object,
  oneOf,
  openApi,
  passThrough,
  refine,
  required,
  string,
  tolerantObject,
  unique,
} from "../schema/builders.ts";
import {
  address,
  addressOf,
  cidr,
  dnsSubdomain,
  duration,
  enabledOrDisabled,
  matching,
  maxLength,
  net,
  netOf,
  nonEmpty,
  orEmpty,
  pattern,
  portNumber,
  selector,
  timestamp,
} from "../schema/formats.ts";
import { parseAsNumber } from "../v1/node-fields.ts";
import { parsePort } from "../v1/protocol.ts";
import type { JsonObject } from "./json-object.ts";
import type { ResourceOf } from "./resource.ts";

/** A BGP AS number, written as `64512`, "64512" or "0.64512" (RFC 5396). Zero means unset. */
const asNumber = intOrString(
  expect("an AS number", (value) => !value || parseAsNumber(value) !== undefined, {
    minimum: 0,
    maximum: 4_294_967_295,
    pattern: "^[0-9]{0,10}(\\.[0-9]{1,5})?$",
  }),
);

function isCommunity(text: string): boolean {
  const parts = text.split(":");
  return COMMUNITY.test(text) && parts.every((part) => Number(part) < 2 ** (parts.length === 2 ? 16 : 32));
}

const COMMUNITY = /^[0-9]{1,10}:[0-9]{1,10}(:[0-9]{1,10})?$/;
const community = string(
  pattern("a BGP community", COMMUNITY),
  expect("two 16-bit or three 32-bit numbers", isCommunity),
);
const asPath = list(refine(asNumber, expect<string | number>("an AS number", Boolean)));
const routePriority = integer(1, 2_147_483_646);
const interfacePattern = matching("an interface name, in which * is a wildcard", /^[\w.*-]{1,15}$/);

/** Requires fields that Calico's CRDs leave optional. */
function needs(...fields: string[]): Check<JsonObject> {
  return inspect((value, report) => {
    for (const field of fields) if (!value[field]) report("Required field is missing", field);
  });
}

function durationUpTo(seconds: number): typeof duration {
  const fits = (text: string) => (parseDurationNs(text || "0") ?? Infinity) <= seconds * 1e9;
  return refine(duration, expect(`at most ${seconds}s`, fits));
}

/** The restart time has 12 bits (RFC 4724). */
const restartTime = durationUpTo(4095);
const secretName = string(expect("the name of a Secret", dnsSubdomain.test));
const password = object(
  { secretKeyRef: object({ name: secretName, key: required(string()), optional: boolean }, needs("name", "key")) },
  needs("secretKeyRef"),
);
const serviceNetworks = list(object({ cidr: expected(string(orEmpty(net), enforceable(cidr))) }));

function passThroughFields<F extends Fields>(fields: F): F {
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, passThrough(field)])) as F;
}

const configurationFields = tolerantObject({
  serviceLoadBalancerIPs: serviceNetworks,
  serviceExternalIPs: serviceNetworks,
  serviceClusterIPs: serviceNetworks,
  localWorkloadPeeringIPV4: string(orEmpty(addressOf(4)), enforceable(addressOf(4))),
  localWorkloadPeeringIPV6: string(orEmpty(addressOf(6)), enforceable(addressOf(6))),
  ...passThroughFields({
    logSeverityScreen: string(),
    nodeToNodeMeshEnabled: boolean,
    asNumber,
    serviceLoadBalancerAggregation: enabledOrDisabled,
    communities: list(object({ name: string(), value: community }, needs("value"))),
    prefixAdvertisements: list(tolerantObject({ cidr: string(cidr), communities: list(string()) }, needs("cidr"))),
    listenPort: portNumber,
    nodeMeshPassword: password,
    nodeMeshMaxRestartTime: restartTime,
    bindMode: oneOf("None", "NodeIP"),
    ignoredInterfaces: list(string(interfacePattern)),
    ipv4NormalRoutePriority: routePriority,
    ipv6NormalRoutePriority: routePriority,
    programClusterRoutes: string(),
  }),
});

const knownCommunities = inspect<Infer<typeof configurationFields>>((spec, report) => {
  const names = new Set(entriesOf(spec.communities).map((entry) => entry?.name));
  for (const [index, advertisement] of entriesOf(spec.prefixAdvertisements).entries())
    if (!entriesOf(advertisement?.communities).every((text) => names.has(text) || isCommunity(String(text))))
      report("Expected community values, or names from spec.communities", "prefixAdvertisements", index, "communities");
});

/** Reads a list that is passed through, and so may have any type. */
function entriesOf<T>(value: readonly T[] | undefined): readonly (T | undefined)[] {
  return Array.isArray(value) ? (value as T[]) : [];
}

export const bgpConfigurationSpec = refine(configurationFields, enforceable(knownCommunities));
export type BGPConfigurationResource = ResourceOf<Infer<typeof bgpConfigurationSpec>>;

/** Parses an address, `IPv4:port` or `[IPv6]:port`. Returns undefined for other text. */
export function parsePeerAddress(text: string): { address: Address; port?: number } | undefined {
  const [, ipv6, ipv4, port] = /^(?:\[([^\]]+)\]|([0-9.]+)):([0-9]{1,5})$/.exec(text) ?? [];
  const parsed = parseAddress(ipv6 ?? ipv4 ?? text);
  if (port === undefined) return parsed && { address: parsed };
  if (parsed?.family !== (ipv6 === undefined ? 4 : 6) || parsePort(port) === undefined) return undefined;
  return { address: parsed, port: Number(port) };
}

const peerFamily = (text: string): Family | undefined => parsePeerAddress(text)?.address.family;

const peerAddress = constraint<string>({
  message: "expected an address, IPv4:port or [IPv6]:port",
  violated: (text) => text !== "" && peerFamily(text) === undefined,
  cel: `self == '' || isIP(self) || (self.matches('^([0-9.]+|\\\\[[^\\\\]]+\\\\]):[0-9]{1,5}$') && isIP(self.substring(0, self.lastIndexOf(':')).replace('[', '').replace(']', '')) && ip(self.substring(0, self.lastIndexOf(':')).replace('[', '').replace(']', '')).family() == (self.startsWith('[') ? 6 : 4) && int(self.substring(self.lastIndexOf(':') + 1)) >= 1 && int(self.substring(self.lastIndexOf(':') + 1)) <= 65535)`,
});

const celIsSet = (field: string) => `(has(self.${field}) && self.${field} != ${field === "asNumber" ? "0" : "''"})`;

function exclusive(first: string, second: string): Check<JsonObject> {
  return constraint({
    message: `${first} and ${second} are mutually exclusive`,
    field: second,
    violated: (spec) => Boolean(spec[first] && spec[second]),
    cel: `!(${celIsSet(first)} && ${celIsSet(second)})`,
  });
}

export const bgpPeerSpec = tolerantObject(
  {
    node: describe("The node that has this peer. Default: all nodes.", string()),
    nodeSelector: selector,
    peerIP: string(peerAddress, maxLength(64)),
    asNumber,
    peerSelector: selector,
    localWorkloadSelector: selector,
    // The longest text of an IPv6 address. The CRD rejects a longer value.
    reachableBy: string(orEmpty(address), openApi({ maxLength: 45, pattern: "^[0-9A-Fa-f.:]*$" })),
    keepOriginalNextHop: boolean,
    nextHopMode: oneOf("Auto", "Self", "Keep"),
    password,
    sourceAddress: oneOf("UseNodeIP", "None", ""),
    maxRestartTime: restartTime,
    // The hold time is three times as long, and has 16 bits.
    keepaliveTime: durationUpTo(21_845),
    numAllowedLocalASNumbers: refine(
      integer(),
      expect<number>("0 to 255", (count) => count >= 0 && count <= 255),
    ),
    ttlSecurity: integer(0, 255),
    filters: list(string()),
    reversePeering: oneOf("Auto", "Manual"),
    localASNumber: asNumber,
  },
  exclusive("node", "nodeSelector"),
  exclusive("peerSelector", "peerIP"),
  exclusive("peerSelector", "asNumber"),
  constraint({
    message: "localWorkloadSelector needs asNumber",
    field: "asNumber",
    violated: (spec) => Boolean(spec.localWorkloadSelector) && !spec.asNumber,
    cel: `!${celIsSet("localWorkloadSelector")} || ${celIsSet("asNumber")}`,
  }),
  constraint({
    message: "reachableBy and peerIP must have the same family",
    field: "reachableBy",
    violated: ({ reachableBy, peerIP }) =>
      Boolean(reachableBy && peerIP && peerFamily(reachableBy) !== peerFamily(peerIP)),
    cel: `!${celIsSet("reachableBy")} || !${celIsSet("peerIP")} || self.reachableBy.contains(':') == (self.peerIP.contains('[') || self.peerIP.indexOf(':') != self.peerIP.lastIndexOf(':'))`,
  }),
);
export type BGPPeerResource = ResourceOf<Infer<typeof bgpPeerSpec>>;

const filterOperation = tolerantObject(
  {
    addCommunity: object({ value: community }, needs("value")),
    prependASPath: object({ prefix: asPath }, needs("prefix")),
    setPriority: object({ value: routePriority }, needs("value")),
  },
  constraint({
    message: "Expected exactly one operation",
    violated: (operation) => Object.values(operation).filter(Boolean).length !== 1,
  }),
);

// oxlint-disable-next-line bulrush/declared-return-type -- The rule's type is derived from this schema.
function filterRule(family: 4 | 6) {
  const bits = family === 4 ? 32 : 128;
  return tolerantObject(
    {
      cidr: string(cidr, netOf(family)),
      prefixLength: tolerantObject({ min: integer(0, bits), max: integer(0, bits) }),
      source: oneOf("RemotePeers", ""),
      interface: string(orEmpty(interfacePattern)),
      matchOperator: oneOf("Equal", "NotEqual", "In", "NotIn", ""),
      peerType: oneOf("eBGP", "iBGP", ""),
      communities: object({ values: list(community) }),
      asPathPrefix: asPath,
      priority: routePriority,
      action: required(oneOf("Accept", "Reject")),
      operations: list(filterOperation),
    },
    inspect((rule, report) => {
      if (Boolean(rule.cidr) !== Boolean(rule.matchOperator)) report("cidr and matchOperator need each other", "cidr");
      if (rule.communities && rule.communities.values?.length !== 1) report("Expected one value", "communities");
      if (rule.operations?.length && rule.action !== "Accept")
        report("Operations need the action Accept", "operations");
      if (!rule.prefixLength) return;
      const shortest = Math.max(rule.prefixLength.min ?? 0, parseCidr(rule.cidr ?? "")?.prefixLength ?? 0);
      if (!rule.matchOperator?.endsWith("In")) report("prefixLength needs the operator In or NotIn", "prefixLength");
      else if (shortest > (rule.prefixLength.max ?? bits))
        report(`Expected at least ${shortest}`, "prefixLength", "max");
    }),
  );
}
export type BGPFilterRule = Infer<ReturnType<typeof filterRule>>;

export const bgpFilterSpec = tolerantObject({
  exportV4: list(filterRule(4)),
  importV4: list(filterRule(4)),
  exportV6: list(filterRule(6)),
  importV6: list(filterRule(6)),
});
export type BGPFilterResource = ResourceOf<Infer<typeof bgpFilterSpec>>;

export const nodeStatusRequest = object({
  node: required(describe("The node to report on.", string(dnsSubdomain, nonEmpty, maxLength(253)))),
  classes: describe("The sections to report.", list(oneOf("Agent", "BGP", "Routes"), unique, maxItems(3))),
  updatePeriodSeconds: describe("Seconds between updates. 0 updates once per change.", integer(0, 86_400)),
});

const daemon = object({
  state: string(),
  version: string(),
  routerID: string(),
  lastBootTime: string(),
  lastReconfigurationTime: string(),
});
const peers = list(object({ peerIP: string(), type: string(), state: string(), since: string() }));
const routes = list(
  object({
    type: string(),
    destination: string(),
    gateway: string(),
    interface: string(),
    learnedFrom: object({ sourceType: string(), peerIP: string() }),
  }),
);

export const nodeStatusReport = object({
  lastUpdated: v.nullable(timestamp),
  agent: object({ birdV4: daemon, birdV6: daemon }),
  bgp: object({
    numberEstablishedV4: integer(),
    numberNotEstablishedV4: integer(),
    numberEstablishedV6: integer(),
    numberNotEstablishedV6: integer(),
    peersV4: peers,
    peersV6: peers,
  }),
  routes: object({ routesV4: routes, routesV6: routes }),
  truncated: describe("The lists that omit entries, such as routesV4.", list(string())),
});
