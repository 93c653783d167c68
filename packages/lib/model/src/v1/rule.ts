import * as v from "valibot";
import {
  expect,
  type Infer,
  inspect,
  integer,
  intOrString,
  list,
  object,
  oneOf,
  refine,
  strictObject,
  string,
} from "../schema/builders.ts";
import { net, orEmpty, rulePort, v1Selector } from "../schema/formats.ts";
import { isPresent } from "../v3/json-object.ts";
import { domainPattern } from "./domain-name.ts";
import { hasPorts, isNumericPort, PROTOCOL_NUMBERS, protocolNumber } from "./protocol.ts";

/** Labels or annotations: a Map in memory and on the wire, an object in JSON. */
export type LabelMap = ReadonlyMap<string, string>;

/**
 * The schema of a label map. Label syntax is not checked, because keeping a label that no selector can match does less
 * harm than rejecting its endpoint.
 */
export const labelMap = refine<LabelMap>(
  { ...v.custom<LabelMap>((value) => value instanceof Map), expects: "a map of labels" },
  // Validate in place, because Valibot's map schema would copy every endpoint's labels.
  inspect(
    (labels, report) => {
      for (const [key, value] of labels) {
        if (typeof key !== "string") report("Expected string keys");
        else if (typeof value !== "string") report("Expected a string", key);
      }
    },
    { type: "object", additionalProperties: { type: "string" } },
  ),
);

const protocol = intOrString(
  expect(
    `a protocol number from 1 to 255 or one of ${[...PROTOCOL_NUMBERS.keys()].join(", ")}`,
    (value) => protocolNumber(value) !== undefined,
  ),
);
const nets = list(string(net));
/** The deprecated single-CIDR rule fields. The rule scanner merges them into the corresponding CIDR lists. */
const singleNet = string(orEmpty(net));
const ports = list(rulePort);

const httpMatch = strictObject({
  methods: list(string()),
  paths: list(v.union([v.strictObject({ exact: v.string() }), v.strictObject({ prefix: v.string() })])),
});

/** The HTTP conditions of a rule. They are only forwarded to other components, because nftables cannot match HTTP. */
export type HTTPMatch = Infer<typeof httpMatch>;

export const rule = strictObject(
  {
    /** The rule's action. An empty string means allow. */
    action: oneOf("allow", "deny", "log", "next-tier", "pass", ""),
    /** The IP version to match. Defaults to both versions, unless the protocol implies a version. */
    ip_version: oneOf(4, 6),
    protocol,
    icmp_type: integer(0, 254),
    icmp_code: integer(0, 255),
    "!protocol": protocol,
    "!icmp_type": integer(0, 254),
    "!icmp_code": integer(0, 255),
    src_net: singleNet,
    src_nets: nets,
    /** The rule's endpoint, namespace and service account selectors combined. */
    src_selector: v1Selector,
    src_ports: ports,
    /** Matches the addresses in the Service's EndpointSlices; `dst_service` also matches their ports. */
    src_service: string(),
    src_service_ns: string(),
    dst_net: singleNet,
    dst_nets: nets,
    /** Matches the addresses that the source has resolved for these patterns. An extension of Calico's model. */
    dst_domains: list(string(domainPattern)),
    dst_selector: v1Selector,
    dst_ports: ports,
    dst_service: string(),
    dst_service_ns: string(),
    /** Matches the addresses of the Nodes that have these labels. No other selector matches a Node. */
    dst_node_selector: v1Selector,
    "!src_net": singleNet,
    "!src_nets": nets,
    "!src_selector": v1Selector,
    "!src_ports": ports,
    "!dst_net": singleNet,
    "!dst_nets": nets,
    "!dst_selector": v1Selector,
    "!dst_ports": ports,
    /** The `orig_` fields record the selectors as written in the resource, for display. They do not affect matching. */
    orig_src_selector: v1Selector,
    orig_src_namespace_selector: v1Selector,
    orig_dst_selector: v1Selector,
    orig_dst_namespace_selector: v1Selector,
    orig_not_src_selector: v1Selector,
    orig_not_dst_selector: v1Selector,
    orig_src_service_acct_names: list(string()),
    orig_src_service_acct_selector: v1Selector,
    orig_dst_service_acct_names: list(string()),
    orig_dst_service_acct_selector: v1Selector,
    http: httpMatch,
    metadata: object({ annotations: labelMap }),
    log_prefix: string(),
  },
  inspect((value, report) => {
    if (hasPorts(value.protocol)) return;
    for (const field of ["src_ports", "dst_ports", "!src_ports", "!dst_ports"] as const) {
      // A rule with only named ports may omit the protocol, because each named port defines its own.
      if (value[field]?.some((port) => isPresent(value.protocol) || isNumericPort(port)))
        report("Ports need protocol tcp, udp or sctp", field);
    }
  }),
  inspect((value, report) => {
    // Nothing obliges a pod to look a name up, so a name cannot deny traffic.
    if (isPresent(value.dst_domains) && value.action !== "allow")
      report("Domain names need action allow", "dst_domains");
    // The dataplane would match either of them.
    if (value.dst_domains?.length && (value.dst_selector || value.dst_node_selector))
      report("Domain names cannot be combined with a selector", "dst_domains");
  }),
  inspect((value, report) => {
    const message = "An ICMP code requires an ICMP type";
    if (isPresent(value.icmp_code) && !isPresent(value.icmp_type)) report(message, "icmp_code");
    if (isPresent(value["!icmp_code"]) && !isPresent(value["!icmp_type"])) report(message, "!icmp_code");
  }),
);

/**
 * A v1 rule. All conditions must match; a list matches if any entry does. An absent field or empty list matches all.
 */
export type Rule = Infer<typeof rule>;

/** The traffic that a list of rules applies to: into an endpoint (`ingress`) or out of it (`egress`). */
export type Direction = "ingress" | "egress";
