import { formatList, joinHostPort } from "@bulrush/base";
import { formatTimestamp } from "@bulrush/model";
import {
  type Connection,
  endName,
  type FlowDecision,
  type FlowDenial,
  hasReply,
  isFixed as hasEnded,
  type RecordedFlow,
  stagedDenial,
} from "@bulrush/proto/flows";
import { inCurrentNotation, policyName, ruleLabelIn } from "@bulrush/verdict";
import type { Table } from "../output/table.ts";
import { ageText } from "./read-record.ts";

const TITLES = ["SOURCE", "DESTINATION", "PORT", "VIA", "VERDICT", "COUNT", "POLICY"];
const WIDE_TITLES = ["ALLOWED", "DENIED", "LAST SEEN", "DENIED SINCE", "RATE", "DETAILS"];
/** Notes below the table. `-o wide` has the rest. */
const MAX_NOTES = 5;

/** Returns the columns for a list of connections. VIA is shown for domain names, because their addresses say little. */
export function flowTable(connections: readonly Connection[]): Table {
  const hasDomains = connections.some(({ flows }) => flows.some(({ domain }) => domain !== undefined));
  return {
    titles: [...TITLES, ...WIDE_TITLES],
    wideOnly: hasDomains ? WIDE_TITLES : ["VIA", ...WIDE_TITLES],
    optional: hasDomains ? ["VIA", "COUNT"] : ["COUNT"],
  };
}

/** The columns of `--follow`. None is optional, because the first rows do not tell how long the later ones are. */
export const FOLLOW_TABLE: Table = { titles: [...TITLES, ...WIDE_TITLES], wideOnly: ["VIA", ...WIDE_TITLES] };

/** Returns a connection's cells. They contain text from nodes, which the caller must escape. */
export function flowCells(connection: Connection, formatLastSeen: (ms: number) => string): string[] {
  const { latest, flows, allowed, denied } = connection;
  const denial = denialOf(connection);
  return [
    endText(connection, "source"),
    endText(connection, "destination"),
    portText(latest),
    formatList([...new Set(flows.flatMap(viaText))], 2) || "-",
    verdictText(connection),
    countText(connection),
    policyText(connection),
    String(allowed),
    String(denied),
    formatLastSeen((flows[0] ?? latest).lastMs),
    denial === undefined ? "-" : formatTimestamp(denial.startMs),
    denial?.perMinute === undefined ? "-" : `${denial.perMinute}/min`,
    details(connection).join("; "),
  ];
}

/** Explains the denials that are not fixed: what changed just before them, or why a domain name did not allow them. */
export function denialNotes(connections: readonly Connection[]): string[] {
  const unfixed = connections.filter((connection) => !isFixed(connection));
  const hints = unfixed.flatMap((connection) => denialHints(connection).map((hint) => ({ hint, connection })));
  const notes = [...Map.groupBy(hints, ({ hint }) => hint)].map(([hint, group]) => {
    const names = group.map(({ connection }) => connectionName(connection));
    return `Denial of ${formatList(names, 1)}: ${hint}`;
  });
  if (notes.length <= MAX_NOTES) return notes;
  return [...notes.slice(-MAX_NOTES), "Use -o wide to see the details of the other denials"];
}

function denialHints(connection: Connection): string[] {
  const domainReasons = decidingFlows(connection).flatMap(({ domainReason }) => domainReason || []);
  const changes = denialOf(connection)?.changes ?? [];
  return [...domainReasons, ...changes.map(({ message }) => `just before, ${message}`)];
}

function connectionName(connection: Connection): string {
  return `${endName(connection, "source")} -> ${endName(connection, "destination")} ${portText(connection.latest)}`;
}

/** Returns whether the latest flow is a denial that has since been fixed. */
function isFixed({ latest }: Connection): boolean {
  return latest.decision.verdict === "deny" && hasEnded(latest);
}

/** Returns the denial or staged denial that a connection's row shows. */
function denialOf({ latest, sides }: Connection): FlowDenial | undefined {
  if (latest.decision.verdict === "deny") return latest.denial;
  return sides.find(({ staged }) => staged?.verdict === "deny")?.denial;
}

function portText({ port, protocol }: RecordedFlow): string {
  const name = protocol.toUpperCase();
  return port === undefined ? name : `${port}/${name}`;
}

function verdictText(connection: Connection): string {
  if (isFixed(connection)) return "fixed";
  const { latest, flows } = connection;
  const { verdict } = latest.decision;
  const staged = stagedChange(connection)?.staged;
  const remarks = [
    verdict === "deny" && latest.denial && denialState(latest.denial),
    verdict === "allow" && !hasReply(connection) && "no reply",
    staged && `staged: ${staged.verdict}`,
    flows.every(({ unverified }) => unverified) && "unverified",
  ].filter(Boolean);
  return remarks.length === 0 ? verdict : `${verdict} (${remarks.join(", ")})`;
}

function denialState({ state, policyVerdict, startMs, lastMs }: FlowDenial): string | undefined {
  if (state === "idle") return "idle";
  if (policyVerdict === "allow") return "now allowed";
  const durationMs = lastMs - startMs;
  // "for 0s" would read like a denial that has ended.
  if (durationMs < 1000) return undefined;
  return `for ${ageText(durationMs)}`;
}

/** Returns the flow whose staged decision would change the connection's verdict, if there is one. */
function stagedChange(connection: Connection): RecordedFlow | undefined {
  const { latest, sides } = connection;
  if (latest.decision.verdict === "allow") return stagedDenial(connection);
  const staysDenied = sides.some(({ decision, staged = decision }) => staged.verdict === "deny");
  return staysDenied ? undefined : sides.find(({ staged }) => staged !== undefined);
}

function countText({ latest, allowed, denied }: Connection): string {
  const count = latest.decision.verdict === "allow" ? allowed : denied;
  return latest.undated ? `${count} (+${latest.undated.count} undated)` : String(count);
}

function endText(connection: Connection, side: "source" | "destination"): string {
  const { kind, isApiServer } = connection.latest[side];
  const name = endName(connection, side);
  if (isApiServer) return `${name} (API server)`;
  return kind === "unknown" ? `${name} (unknown)` : name;
}

function viaText({ service, domain, destination }: RecordedFlow): string | [] {
  if (domain !== undefined) return domain;
  if (service === undefined) return [];
  const name = service.name?.replace(`${destination.namespace}/`, "");
  const host = name === undefined ? service.address : `svc/${name}`;
  return service.port === undefined ? host : joinHostPort(host, service.port);
}

/** Returns the flows whose decisions explain the verdict, the source's first. */
function decidingFlows({ latest, sides }: Connection): readonly RecordedFlow[] {
  // An end that no policy selects says little if the other end has a rule.
  const byRule = sides.filter(({ decision }) => decision.verdict === latest.decision.verdict && decision.tier !== "");
  return byRule.length > 0 ? byRule : [latest];
}

/** Names one cause: a staged policy that would deny the connection, or else the last policy that decided it. */
function policyText(connection: Connection): string {
  if (isFixed(connection)) return "-";
  const changed = stagedChange(connection);
  if (changed?.staged?.verdict === "deny") return `staged: ${shortCause(changed.staged, changed)}`;
  const deciding = decidingFlows(connection).at(-1) ?? connection.latest;
  return shortCause(deciding.decision, deciding);
}

/** Returns "shop/db ingress[0]", "shop/db, no rule", or "-" if no policy applies. */
function shortCause(decision: FlowDecision, flow: RecordedFlow): string {
  const { verdict, tier, policy, isolatedBy = [] } = decision;
  const cause = fullCause(decision, flow);
  if (tier === "") return verdict === "allow" && decision.by !== "" ? "-" : cause;
  if (policy !== "") return [withoutKind(policy), ruleLabelIn(cause)].join(" ").trimEnd();
  const selecting = formatList(isolatedBy.map(withoutKind), 1) || `tier ${tier}`;
  return `${selecting}, no rule`;
}

function withoutKind(policyId: string): string {
  return policyId.slice(policyId.indexOf("/") + 1);
}

/** A file for `--flows` may have been saved by version 0.2. */
function fullCause({ by }: FlowDecision, { direction }: RecordedFlow): string {
  return inCurrentNotation(by, direction) || "unknown";
}

function details(connection: Connection): string[] {
  const texts = new Set<string>();
  const prefix = isFixed(connection) ? "was denied by " : "";
  for (const flow of decidingFlows(connection)) texts.add(prefix + fullCause(flow.decision, flow));
  for (const flow of connection.sides) {
    const { decision, staged } = flow;
    if (staged && staged.verdict !== decision.verdict) texts.add(`staged: ${fullCause(staged, flow)}`);
  }
  for (const { loggedBy } of connection.flows) {
    if (loggedBy) texts.add(`logged by ${policyName(loggedBy)}`);
  }
  return [...texts, ...denialHints(connection)];
}
