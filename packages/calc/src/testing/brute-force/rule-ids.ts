import { base64Url, sha224 } from "@bulrush/base";
import type { DataplaneRule } from "@bulrush/proto";
import type { DataplaneState } from "../../state/dataplane-state.ts";

/**
 * Returns the actual and expected rule IDs of every policy and profile. Rule contents are compared separately.
 *
 * The ID of rule i is a base64url prefix of h(i) = SHA-224(h(i - 1) + the encoded felix.Rule without its ID), where
 * h(0) = SHA-224(seed). The seed includes the policy's kind and namespace, except for a GlobalNetworkPolicy.
 */
export function ruleIds(state: DataplaneState): { readonly actual: RuleIds; readonly expected: RuleIds } {
  const actual: Record<string, string> = {};
  const expected: Record<string, string> = {};
  const add = (seed: string, rules: readonly DataplaneRule[]): void => {
    if (rules.length === 0) return;
    actual[seed] = rules.map((rule) => rule.rule_id).join();
    expected[seed] = chainOf(seed, rules).join();
  };
  for (const { id, policy } of state.policies.values()) {
    const { kind, namespace, name } = id;
    const text = kind === "GlobalNetworkPolicy" ? name : [kind, namespace, name].join("/");
    add(`pol-in-${policy.tier}/${text}`, policy.inbound_rules);
    add(`pol-out-${policy.tier}/${text}`, policy.outbound_rules);
  }
  for (const [name, profile] of state.profiles) {
    add(`prof-in-${name}`, profile.inbound_rules);
    add(`prof-out-${name}`, profile.outbound_rules);
  }
  return { actual, expected };
}

/** The comma-separated rule IDs of each rule list. The key is the seed string from which the list's IDs are hashed. */
export type RuleIds = Readonly<Record<string, string>>;

/** Caches the computed IDs of each rule list, which is safe because the lists are immutable. */
const idCache = new WeakMap<readonly DataplaneRule[], { readonly seed: string; readonly ids: readonly string[] }>();

function chainOf(seed: string, rules: readonly DataplaneRule[]): readonly string[] {
  const old = idCache.get(rules);
  if (old?.seed === seed) return old.ids;
  let hash = sha224(seed);
  const ids = rules.map((rule) => {
    hash = sha224(Uint8Array.from([...hash, ...bytesOfRule(rule)]));
    return base64Url(hash).slice(0, 16);
  });
  idCache.set(rules, { seed, ids });
  return ids;
}

/** A protobuf field value: a number, string, nested message or repeated value. */
type Field = number | string | undefined | Message | readonly Field[];
/** A protobuf message, keyed by field number. */
type Message = ReadonlyMap<number, Field>;

const PORT_FIELDS: readonly (readonly [keyof DataplaneRule, number])[] = [
  ["src_ports", 5],
  ["dst_ports", 7],
  ["not_src_ports", 104],
  ["not_dst_ports", 106],
];

/** String and repeated string fields, with their numbers in felixbackend.proto. */
const TEXT_FIELDS: readonly (readonly [keyof DataplaneRule, number])[] = [
  ["action", 1],
  ["src_net", 4],
  ["dst_net", 6],
  ["src_ip_set_ids", 10],
  ["dst_ip_set_ids", 11],
  ["src_named_port_ip_set_ids", 12],
  ["dst_named_port_ip_set_ids", 13],
  ["dst_ip_port_set_ids", 15],
  ["not_src_net", 103],
  ["not_dst_net", 105],
  ["not_src_ip_set_ids", 109],
  ["not_dst_ip_set_ids", 110],
  ["not_src_named_port_ip_set_ids", 112],
  ["not_dst_named_port_ip_set_ids", 113],
  ["original_src_selector", 114],
  ["original_dst_selector", 115],
  ["original_src_namespace_selector", 116],
  ["original_dst_namespace_selector", 117],
  ["original_not_src_selector", 118],
  ["original_not_dst_selector", 119],
  ["original_dst_service", 130],
  ["original_dst_service_namespace", 131],
  ["original_src_service", 132],
  ["original_src_service_namespace", 133],
  ["dst_domains", 1000],
];

function bytesOfRule(rule: DataplaneRule): number[] {
  const fields = new Map<number, Field>();
  for (const [name, number] of TEXT_FIELDS) fields.set(number, rule[name] as string | readonly string[] | undefined);
  // Names beside a selector come from network sets, whose contents do not affect the ID.
  if (rule.dst_ip_set_ids !== undefined) fields.delete(1000);
  for (const [name, number] of PORT_FIELDS) {
    const ranges = rule[name] as DataplaneRule["src_ports"];
    fields.set(
      number,
      ranges?.map(({ first, last }) => message([1, first || undefined], [2, last || undefined])),
    );
  }
  // ANY is the default IP version, and proto3 omits default values.
  fields.set(2, rule.ip_version === "ANY" ? undefined : rule.ip_version);
  for (const [number, protocol] of [
    [3, rule.protocol],
    [102, rule.not_protocol],
  ] as const)
    if (protocol !== undefined)
      fields.set(number, "number" in protocol ? message([1, protocol.number]) : message([2, protocol.name]));
  for (const [number, icmp] of [
    [8, rule.icmp],
    [107, rule.not_icmp],
  ] as const) {
    if (icmp === undefined) continue;
    if (icmp.code === undefined) fields.set(number, icmp.type);
    else fields.set(number + 1, message([1, icmp.type || undefined], [2, icmp.code || undefined]));
  }
  for (const [number, match] of [
    [120, rule.src_service_account_match],
    [121, rule.dst_service_account_match],
  ] as const)
    if (match !== undefined) fields.set(number, message([1, match.selector], [2, match.names]));
  const { http_match: http, metadata } = rule;
  if (http !== undefined) {
    const paths = http.paths.map((path) => ("exact" in path ? message([1, path.exact]) : message([2, path.prefix])));
    fields.set(122, message([1, http.methods], [2, paths]));
  }
  if (metadata !== undefined) {
    const entries = [...metadata.annotations].sort(([a], [b]) => (a < b ? -1 : 1));
    fields.set(123, message([1, entries.map(([key, value]) => message([1, key], [2, value]))]));
  }
  return bytesOf(fields);
}

function message(...fields: readonly (readonly [number, Field])[]): Message {
  return new Map(fields);
}

/**
 * Encodes a message in field order, using wire type 0 for numbers and 2 for other values. See
 * https://protobuf.dev/programming-guides/encoding/.
 */
function bytesOf(fields: Message): number[] {
  return [...fields]
    .sort(([a], [b]) => a - b)
    .flatMap(([number, field]) => (isList(field) ? field : [field]).flatMap((value) => bytesOfField(number, value)));
}

function isList(field: Field): field is readonly Field[] {
  return Array.isArray(field);
}

function bytesOfField(number: number, value: Field): number[] {
  if (value === undefined || value === "") return [];
  if (typeof value === "number") return [...varint(number * 8), ...varint(value)];
  const content = typeof value === "string" ? [...new TextEncoder().encode(value)] : bytesOf(value as Message);
  return [...varint(number * 8 + 2), ...varint(content.length), ...content];
}

function varint(value: number): number[] {
  return value < 128 ? [value] : [(value % 128) + 128, ...varint(Math.floor(value / 128))];
}
