import { type Connection, isRoutineDrop, peerName, type RecordedFlow } from "@bulrush/proto/flows";

/** The states of traffic, most urgent first. The mark tells them apart without color. */
export const STATUSES = {
  denied: { text: "denied", mark: "✕ ", tone: "bad" },
  staged: { text: "staged deny", mark: "▲ ", tone: "warn" },
  unanswered: { text: "unanswered", mark: "? ", tone: "" },
  allowed: { text: "allowed", mark: "", tone: "good" },
  unused: { text: "permitted, unused", mark: "○ ", tone: "" },
} as const;
export type Status = keyof typeof STATUSES;

const ORDER = Object.keys(STATUSES);

export function byUrgency(a: { readonly status: Status }, b: { readonly status: Status }): number {
  return ORDER.indexOf(a.status) - ORDER.indexOf(b.status);
}

export function statusOf(connection: Connection): Status {
  if (connection.latest.decision.verdict === "deny") return "denied";
  if (connection.sides.some(({ staged }) => staged?.verdict === "deny")) return "staged";
  return connection.answered === 0 ? "unanswered" : "allowed";
}

const SCRAPER_NAME = /prometheus|scrape|vmagent|alloy|grafana-agent|otel-|opentelemetry|datadog|telegraf|metricbeat/;
const SCRAPER_NAMESPACE = /monitor|metrics|observability|prometheus/;

/** The record does not have a connection's purpose, so this goes by the names of the port and of the source. */
function isScrape({ source, destination, port }: RecordedFlow): boolean {
  if (destination.kind !== "workload") return false;
  if (destination.ports?.some((named) => named.port === port && named.name.includes("metrics"))) return true;
  const { name, namespace = "" } = source;
  return (
    source.kind !== "node" &&
    (SCRAPER_NAME.test(name) || (namespace !== destination.namespace && SCRAPER_NAMESPACE.test(namespace)))
  );
}

/**
 * Returns true for traffic that most pods have: successful scrapes, DNS queries and connections from its own node, and late
 * packets. A denial by a policy is never routine.
 */
export function isRoutine(connection: Connection): boolean {
  const isDnsOrProbe = ({ port, service, source, direction, node }: RecordedFlow): boolean =>
    (service?.port ?? port) === 53 || (direction === "ingress" && source.kind === "node" && source.name === node);
  if (isRoutineDrop(connection.latest)) return true;
  return statusOf(connection) === "allowed" && connection.flows.some((flow) => isDnsOrProbe(flow) || isScrape(flow));
}

/** Returns `TCP 443` or `ICMP`. */
export function portText({ protocol, port }: RecordedFlow): string {
  return `${protocol.toUpperCase().replace(/^\d/, "protocol $&")} ${port ?? ""}`.trim();
}

/** Identifies a connection across polls. */
export function connectionId({ latest }: Connection): string {
  return `${peerName(latest.source)} ${peerName(latest.destination)} ${portText(latest)} ${latest.decision.builtIn ?? ""}`.trim();
}
