/** BGP resources. Bulrush reads a few of their fields and passes the rest on to the BGP daemon. */
import { type Family, parseAddress } from "@bulrush/ip";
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
  integer,
  intOrString,
  list,
  maxItems,
  object,
  oneOf,
  openApi,
  passThrough,
  required,
  type Schema,
  string,
  unique,
} from "../schema/builders.ts";
import {
  address,
  addressOf,
  cidr,
  dnsSubdomain,
  duration,
  enabledOrDisabled,
  maxLength,
  net,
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
const community = string(pattern("a BGP community", /^[0-9]{1,10}:[0-9]{1,10}(:[0-9]{1,10})?$/));
const routePriority = integer(1, 2_147_483_646);
const password = object({ secretKeyRef: object({ name: string(), key: required(string()), optional: boolean }) });
const serviceNetworks = list(object({ cidr: expected(string(orEmpty(net), enforceable(cidr))) }));

function passThroughFields<F extends Fields>(fields: F) {
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, passThrough(field)])) as Record<
    keyof F,
    Schema
  >;
}

export const bgpConfigurationSpec = object({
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
    communities: list(object({ name: string(), value: community })),
    prefixAdvertisements: list(object({ cidr: string(cidr), communities: list(string()) })),
    listenPort: portNumber,
    nodeMeshPassword: password,
    nodeMeshMaxRestartTime: duration,
    bindMode: oneOf("None", "NodeIP"),
    ignoredInterfaces: list(string()),
    ipv4NormalRoutePriority: routePriority,
    ipv6NormalRoutePriority: routePriority,
    programClusterRoutes: string(),
  }),
});
export type BGPConfigurationResource = ResourceOf<Infer<typeof bgpConfigurationSpec>>;

/** Returns the family of an address, `IPv4:port` or `[IPv6]:port`, or undefined for other text. */
function peerFamily(text: string): Family | undefined {
  const [, ipv6, ipv4, port] = /^(?:\[([^\]]+)\]|([0-9.]+)):([0-9]{1,5})$/.exec(text) ?? [];
  const family = parseAddress(ipv6 ?? ipv4 ?? text)?.family;
  if (port === undefined) return family;
  return family === (ipv6 === undefined ? 4 : 6) && parsePort(port) !== undefined ? family : undefined;
}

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

export const bgpPeerSpec = object(
  {
    node: describe("The node that has this peer. Default: all nodes.", string()),
    nodeSelector: selector,
    peerIP: string(peerAddress, maxLength(64)),
    asNumber,
    peerSelector: selector,
    localWorkloadSelector: selector,
    reachableBy: string(orEmpty(address), openApi({ maxLength: 45, pattern: "^[0-9A-Fa-f.:]*$" })),
    ...passThroughFields({
      keepOriginalNextHop: boolean,
      nextHopMode: oneOf("Auto", "Self", "Keep"),
      password,
      sourceAddress: oneOf("UseNodeIP", "None", ""),
      maxRestartTime: duration,
      keepaliveTime: duration,
      numAllowedLocalASNumbers: integer(),
      ttlSecurity: integer(0, 255),
      filters: list(string()),
      reversePeering: oneOf("Auto", "Manual"),
      localASNumber: asNumber,
    }),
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

function filterRule(family: 4 | 6) {
  const bits = family === 4 ? 32 : 128;
  return object({
    cidr: string(cidr),
    prefixLength: object({ min: integer(0, bits), max: integer(0, bits) }),
    source: oneOf("RemotePeers", ""),
    interface: string(),
    matchOperator: oneOf("Equal", "NotEqual", "In", "NotIn", ""),
    peerType: oneOf("eBGP", "iBGP", ""),
    communities: object({ values: list(community) }),
    asPathPrefix: list(asNumber),
    priority: integer(1, 2_147_483_646),
    action: required(oneOf("Accept", "Reject")),
    operations: list(
      object({
        addCommunity: object({ value: community }),
        prependASPath: object({ prefix: list(asNumber) }),
        setPriority: object({ value: routePriority }),
      }),
    ),
  });
}

export const bgpFilterSpec = object({
  exportV4: list(filterRule(4)),
  importV4: list(filterRule(4)),
  exportV6: list(filterRule(6)),
  importV6: list(filterRule(6)),
});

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
});
