import { compareStrings, type Exhaustive } from "@bulrush/base";
import type {
  DataplaneRule,
  IcmpMatch,
  OnEachSide,
  PortRange,
  RuleProtocol,
  ServiceAccountMatch,
} from "@bulrush/proto";
// Use the minimal protobufjs build. The full build generates code at run time, which the web console's
// Content-Security-Policy forbids.
import protobuf from "protobufjs/minimal.js";

/** A protobuf message by field number. Integer keys iterate in ascending order, so the encoding is deterministic. */
interface Message {
  readonly [field: number]: Value | Value[];
}
type Value = number | string | Message | undefined;

type EncodedRule = Exhaustive<
  Omit<DataplaneRule, "rule_id">,
  | "action, ip_version, dst_domains, dst_ip_port_set_ids"
  | `${"" | "not_"}${"protocol.name" | "protocol.number" | "icmp.type" | "icmp.code"}`
  | OnEachSide<"net" | "ports.first" | "ports.last" | "ip_set_ids" | "named_port_ip_set_ids">
  | `original_${"src" | "dst"}_${"selector" | "namespace_selector" | "service" | "service_namespace"}`
  | `${"src" | "dst"}_service_account_match.${"selector" | "names"}`
  | "original_not_src_selector, original_not_dst_selector, http_match.methods, http_match.paths.*, metadata.annotations"
>;

const VARINT = 0;
const LENGTH_DELIMITED = 2;

/** Appends a rule as Felix's `Rule` message (felixbackend.proto) and returns a view of the writer's bytes. */
export function encodeRule(rule: EncodedRule, writer: protobuf.Writer = protobuf.Writer.create()): Uint8Array {
  const { http_match: http, metadata } = rule;
  const paths = http?.paths.map((path): Message => ("exact" in path ? { 1: path.exact } : { 2: path.prefix }));
  writeField(writer, 1, rule.action);
  writeField(writer, 2, rule.ip_version === "ANY" ? undefined : rule.ip_version);
  writeField(writer, 3, protocol(rule.protocol));
  writeField(writer, 4, rule.src_net);
  writeField(writer, 5, rule.src_ports?.map(portRange));
  writeField(writer, 6, rule.dst_net);
  writeField(writer, 7, rule.dst_ports?.map(portRange));
  writeField(writer, 8, icmpType(rule.icmp));
  writeField(writer, 9, icmpTypeAndCode(rule.icmp));
  writeField(writer, 10, rule.src_ip_set_ids);
  writeField(writer, 11, rule.dst_ip_set_ids);
  writeField(writer, 12, rule.src_named_port_ip_set_ids);
  writeField(writer, 13, rule.dst_named_port_ip_set_ids);
  writeField(writer, 15, rule.dst_ip_port_set_ids);
  writeField(writer, 102, protocol(rule.not_protocol));
  writeField(writer, 103, rule.not_src_net);
  writeField(writer, 104, rule.not_src_ports?.map(portRange));
  writeField(writer, 105, rule.not_dst_net);
  writeField(writer, 106, rule.not_dst_ports?.map(portRange));
  writeField(writer, 107, icmpType(rule.not_icmp));
  writeField(writer, 108, icmpTypeAndCode(rule.not_icmp));
  writeField(writer, 109, rule.not_src_ip_set_ids);
  writeField(writer, 110, rule.not_dst_ip_set_ids);
  writeField(writer, 112, rule.not_src_named_port_ip_set_ids);
  writeField(writer, 113, rule.not_dst_named_port_ip_set_ids);
  writeField(writer, 114, rule.original_src_selector);
  writeField(writer, 115, rule.original_dst_selector);
  writeField(writer, 116, rule.original_src_namespace_selector);
  writeField(writer, 117, rule.original_dst_namespace_selector);
  writeField(writer, 118, rule.original_not_src_selector);
  writeField(writer, 119, rule.original_not_dst_selector);
  writeField(writer, 120, serviceAccount(rule.src_service_account_match));
  writeField(writer, 121, serviceAccount(rule.dst_service_account_match));
  writeField(writer, 122, http && { 1: http.methods, 2: paths });
  writeField(writer, 123, metadata && { 1: mapEntries(metadata.annotations) });
  writeField(writer, 130, rule.original_dst_service);
  writeField(writer, 131, rule.original_dst_service_namespace);
  writeField(writer, 132, rule.original_src_service);
  writeField(writer, 133, rule.original_src_service_namespace);
  // Felix has no such field. It is appended so that the rule's ID depends on it.
  writeField(writer, 1000, rule.dst_domains);
  return writer.finish(true);
}

function writeMessage(writer: protobuf.Writer, message: Message): protobuf.Writer {
  for (const field in message) writeField(writer, Number(field), message[field]);
  return writer;
}

function writeField(writer: protobuf.Writer, field: number, value: Value | Value[]): void {
  if (value === undefined || value === "") return;
  if (Array.isArray(value)) for (const item of value) writeField(writer, field, item);
  else if (typeof value === "number") writer.uint32((field << 3) | VARINT).int32(value);
  else if (typeof value === "string") writer.uint32((field << 3) | LENGTH_DELIMITED).string(value);
  else writeMessage(writer.uint32((field << 3) | LENGTH_DELIMITED).fork(), value).ldelim();
}

function protocol(value: RuleProtocol | undefined): Value {
  return value && ("number" in value ? { 1: value.number } : { 2: value.name });
}

/** proto3 omits zero values outside a oneof. */
function portRange({ first, last }: PortRange): Value {
  return { 1: first || undefined, 2: last || undefined };
}

function icmpType(match: IcmpMatch | undefined): Value {
  return match?.code === undefined ? match?.type : undefined;
}

function icmpTypeAndCode(match: IcmpMatch | undefined): Value {
  return match?.code === undefined ? undefined : { 1: match.type || undefined, 2: match.code || undefined };
}

function serviceAccount(match: ServiceAccountMatch | undefined): Value {
  return match && { 1: match.selector, 2: match.names };
}

function mapEntries(map: ReadonlyMap<string, string>): Value[] {
  return [...map].sort(([a], [b]) => compareStrings(a, b)).map(([key, value]) => ({ 1: key, 2: value }));
}
