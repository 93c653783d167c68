import { formatList, joinHostPort } from "@bulrush/base";
import { type Connection, endName, type FlowDecision, type RecordedFlow } from "@bulrush/proto/flows";
import { policyName } from "@bulrush/verdict";

export const TITLES: readonly string[] = [
  "SOURCE",
  "DESTINATION",
  "PORT",
  "VIA",
  "VERDICT",
  "COUNT",
  "LAST SEEN",
  "RULE",
];

/** Returns the cells of a connection under {@link TITLES}. They contain text from nodes, which the caller must escape. */
export function connectionCells(connection: Connection, formatTime: (ms: number) => string): string[] {
  const { latest, flows, sides, allowed, answered, denied } = connection;
  const { verdict } = latest.decision;
  const stagedVerdict = sides.some(({ decision, staged = decision }) => staged.verdict === "deny") ? "deny" : "allow";
  const remarks = [
    verdict === "allow" && answered === 0 && "no reply",
    stagedVerdict !== verdict && `staged: ${stagedVerdict}`,
  ].filter(Boolean);
  const [count, earlier] = verdict === "allow" ? [allowed, denied] : [denied, allowed];
  return [
    endText(connection, "source"),
    endText(connection, "destination"),
    `${latest.port === undefined ? "" : `${latest.port}/`}${latest.protocol.toUpperCase()}`,
    formatList([...new Set(flows.flatMap(viaText))], 2) || "-",
    remarks.length === 0 ? verdict : `${verdict} (${remarks.join(", ")})`,
    earlier === 0 ? String(count) : `${count} (+${earlier} ${verdict === "allow" ? "denied" : "allowed"})`,
    formatTime((flows[0] ?? latest).lastMs),
    causes(connection).join("; "),
  ];
}

function endText(connection: Connection, side: "source" | "destination"): string {
  return endName(connection, side) + (connection.latest[side].kind === "unknown" ? " (unknown)" : "");
}

function viaText({ service, domain, destination }: RecordedFlow): string | [] {
  if (domain !== undefined || service === undefined) return domain ?? [];
  const name = service.name?.replace(`${destination.namespace}/`, "");
  const host = name === undefined ? service.address : `svc/${name}`;
  return service.port === undefined ? host : joinHostPort(host, service.port);
}

function causes({ latest, flows, sides }: Connection): string[] {
  const cause = ({ by }: FlowDecision): string => by || "unknown";
  // An end that no policy selects says little if the other end has a rule.
  const byRule = sides.filter(({ decision }) => decision.verdict === latest.decision.verdict && decision.tier !== "");
  const texts = [
    ...(byRule.length > 0 ? byRule : [latest]).flatMap(({ decision, domainReason }) => [cause(decision), domainReason]),
    ...sides.map(({ decision, staged }) => staged && staged.verdict !== decision.verdict && `staged: ${cause(staged)}`),
    ...flows.map(({ loggedBy }) => loggedBy && `logged by ${policyName(loggedBy)}`),
  ];
  return [...new Set(texts.flatMap((text) => text || []))];
}
