import { unreachable } from "@bulrush/base";
import type { RuleState, TableFamily } from "../state.ts";
import type { NumberRange, Statement } from "../statement.ts";
import { formatNftVerdict } from "../wire/data-value.ts";
import { hex32, quoted } from "./format-literal.ts";
import { formatMatch, formatOperand } from "./format-match.ts";

/**
 * Formats a rule as one line of nft syntax, which nft compiles to the same expressions. The exception is a double quote
 * in a log prefix or comment, which becomes an apostrophe. May throw NFT_INVALID for an invalid value.
 */
export function formatRule(rule: RuleState, family: TableFamily): string {
  const parts = rule.statements.map((statement) => formatStatement(statement, family));
  if (rule.comment !== undefined) parts.push(`comment ${quoted(rule.comment)}`);
  return parts.join(" ");
}

function formatStatement(statement: Statement, family: TableFamily): string {
  switch (statement.kind) {
    case "match":
      return formatMatch(statement);
    case "xt-udp":
      return `udp dport ${statement.port}`;
    case "queue":
      return `queue num ${statement.queue}${statement.bypass ? " bypass" : ""}`;
    case "counter":
      return "counter";
    case "verdict":
      return formatNftVerdict(statement.verdict);
    case "vmap":
      return `${formatOperand(statement.key)} vmap @${statement.map}`;
    case "update-set": {
      const { key, set, timeoutMs } = statement;
      const element = formatOperand(key);
      return timeoutMs === 0 ? `delete @${set} { ${element} }` : `update @${set} { ${element} timeout ${timeoutMs}ms }`;
    }
    case "set-mark":
      return formatSetMark(`${statement.of ?? "meta"} mark`, statement.mask, statement.value);
    case "set-priority":
      return `meta priority set ${hex32(statement.value)}`;
    case "log": {
      const prefix = statement.prefix === "" ? "" : ` prefix ${quoted(statement.prefix)}`;
      return `log${prefix}${statement.level === "info" ? " level info" : ""}`;
    }
    case "nflog": {
      const snaplen = statement.snaplen > 0 ? ` snaplen ${statement.snaplen}` : "";
      const prefix = statement.prefix === "" ? "" : ` prefix ${quoted(statement.prefix)}`;
      return `log${prefix} group ${statement.group}${snaplen}`;
    }
    case "limit": {
      const { rate, unit, burst, over } = statement;
      return `limit rate ${over ? "over " : ""}${rate}/${unit} burst ${burst} packets`;
    }
    case "connlimit":
      return `ct count ${statement.over ? "over " : ""}${statement.count}`;
    case "reject":
      return `reject with ${formatReason(statement.with, family)}`;
    case "notrack":
      return "notrack";
    case "masquerade": {
      const ports = statement.ports === undefined ? "" : ` to :${portsText(statement.ports)}`;
      return `masquerade${ports}${statement.fullyRandom ? " fully-random" : ""}`;
    }
    case "nat":
      return formatNat(statement, family);
    case "set-reset-flag":
      return "tcp urgptr set 4 @th,144,16 set @th,96,16 @th,144,8 set 0x0 @th,104,8 set 0x4";
    case "restore-destination": {
      const address = statement.family === 4 ? "ip daddr" : "ip6 daddr";
      const { direction } = statement;
      return `${address} set ct ${direction} ${address} tcp dport set ct ${direction} proto-dst`;
    }
    case "set-dscp":
      return `${statement.family === 4 ? "ip" : "ip6"} dscp set 0x${statement.dscp.toString(16).padStart(2, "0")}`;
    default:
      return unreachable(statement);
  }
}

function formatSetMark(mark: string, mask: number, value: number): string {
  const keep = ~mask >>> 0;
  if (keep === 0) return `${mark} set ${hex32(value)}`;
  if (value === mask) return `${mark} set ${mark} | ${hex32(value)}`;
  const set = value === 0 ? "" : ` | ${hex32(value)}`;
  return `${mark} set ${mark} & ${hex32(keep)}${set}`;
}

function formatReason(reason: Extract<Statement, { kind: "reject" }>["with"], family: TableFamily): string {
  if (reason === "tcp-reset") return "tcp reset";
  const code = reason.slice("icmpx-".length);
  return `${family === "ip" ? "icmp" : family === "ip6" ? "icmpv6" : "icmpx"} ${code}`;
}

function portsText(ports: NumberRange): string {
  return ports.first === ports.last ? String(ports.first) : `${ports.first}-${ports.last}`;
}

function formatNat(statement: Extract<Statement, { kind: "nat" }>, family: TableFamily): string {
  const { type, address, ports } = statement;
  const isIPv6 = address.includes(":");
  const familyKeyword = family === "inet" ? ` ${isIPv6 ? "ip6" : "ip"}` : "";
  if (ports === undefined) return `${type}${familyKeyword} to ${address}`;
  return `${type}${familyKeyword} to ${isIPv6 ? `[${address}]` : address}:${portsText(ports)}`;
}
