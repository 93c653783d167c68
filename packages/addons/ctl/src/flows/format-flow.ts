import { formatList, joinHostPort } from "@bulrush/base";
import { formatTimestamp } from "@bulrush/model";
import { type Connection, endName, type FlowDecision, type FlowDenial, type RecordedFlow } from "@bulrush/proto/flows";
import { policyName } from "@bulrush/verdict";

const TITLES = ["SOURCE", "DESTINATION", "PORT", "VIA", "VERDICT", "COUNT", "LAST SEEN"];
const DENIAL_TITLES = ["DENIED SINCE", "RATE", "NOW"];

export interface FlowTable {
  readonly titles: readonly string[];
  /** Returns a connection's cells. They contain text from nodes, which the caller must escape. */
  readonly cellsOf: (connection: Connection) => string[];
}

/** @param hasDenials Adds the columns that describe a denial. */
export function flowTable(hasDenials: boolean, formatLastSeen: (ms: number) => string): FlowTable {
  return {
    titles: [...TITLES, ...(hasDenials ? DENIAL_TITLES : []), "RULE"],
    cellsOf(connection) {
      const { latest, flows } = connection;
      return [
        endText(connection, "source"),
        endText(connection, "destination"),
        portText(latest),
        formatList([...new Set(flows.flatMap(viaText))], 2) || "-",
        verdictText(connection),
        countText(connection),
        formatLastSeen((flows[0] ?? latest).lastMs),
        ...(hasDenials ? denialCells(denialOf(connection)) : []),
        causes(connection).join("; "),
      ];
    },
  };
}

/** Returns the denial or staged denial that a connection's row shows. */
export function denialOf({ latest, sides }: Connection): FlowDenial | undefined {
  if (latest.decision.verdict === "deny") return latest.denial;
  return sides.find(({ staged }) => staged?.verdict === "deny")?.denial;
}

function portText({ port, protocol }: RecordedFlow): string {
  const name = protocol.toUpperCase();
  return port === undefined ? name : `${port}/${name}`;
}

function denialCells(denial: FlowDenial | undefined): string[] {
  if (denial === undefined) return DENIAL_TITLES.map(() => "-");
  const { startMs, perMinute, state, policyVerdict } = denial;
  const policy = { allow: ", but policy allows it", deny: ", still denied", unknown: "" }[policyVerdict];
  return [
    formatTimestamp(startMs),
    perMinute === undefined ? "-" : `${perMinute}/min`,
    state === "fixed" ? state : state + policy,
  ];
}

function verdictText({ latest, flows, sides, answered }: Connection): string {
  const { verdict } = latest.decision;
  const stagedVerdict = sides.some(({ decision, staged = decision }) => staged.verdict === "deny") ? "deny" : "allow";
  const hasReply = answered > 0 || flows.some(({ undated }) => undated?.answered);
  const remarks = [
    verdict === "allow" && !hasReply && "no reply",
    stagedVerdict !== verdict && sides.some(({ staged }) => staged) && `staged: ${stagedVerdict}`,
    flows.every(({ unverified }) => unverified) && "unverified",
  ].filter(Boolean);
  return remarks.length === 0 ? verdict : `${verdict} (${remarks.join(", ")})`;
}

function countText({ latest, allowed, denied }: Connection): string {
  const isAllowed = latest.decision.verdict === "allow";
  const remarks = [
    isAllowed && denied > 0 && `+${denied} denied`,
    !isAllowed && allowed > 0 && `+${allowed} allowed`,
    latest.undated && `+${latest.undated.count} undated`,
  ].filter(Boolean);
  const count = String(isAllowed ? allowed : denied);
  return remarks.length === 0 ? count : `${count} (${remarks.join(", ")})`;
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

function causes(connection: Connection): string[] {
  const { latest, flows, sides } = connection;
  const cause = ({ by }: FlowDecision): string => by || "unknown";
  // An end that no policy selects says little if the other end has a rule.
  const byRule = sides.filter(({ decision }) => decision.verdict === latest.decision.verdict && decision.tier !== "");
  const deciding = byRule.length > 0 ? byRule : [latest];
  const texts = new Set<string>();
  for (const { decision, domainReason } of deciding) {
    texts.add(cause(decision));
    if (domainReason) texts.add(domainReason);
  }
  for (const { decision, staged } of sides) {
    if (staged && staged.verdict !== decision.verdict) texts.add(`staged: ${cause(staged)}`);
  }
  for (const { loggedBy } of flows) {
    if (loggedBy) texts.add(`logged by ${policyName(loggedBy)}`);
  }
  for (const { message } of denialOf(connection)?.changes ?? []) texts.add(`just before: ${message}`);
  return [...texts];
}
