import { type Connection, endName, isRoutineDrop, outcomeOf, peerName, type RecordedFlow } from "@bulrush/proto/flows";

/** The states of traffic, most urgent first. The mark tells them apart without color. */
export const STATUSES = {
  denied: { text: "denied", mark: "✕ ", tone: "bad" },
  staged: { text: "staged deny", mark: "▲ ", tone: "warn" },
  idle: { text: "denied earlier", mark: "◷ ", tone: "" },
  unanswered: { text: "unanswered", mark: "? ", tone: "" },
  fixed: { text: "fixed", mark: "✓ ", tone: "good" },
  allowed: { text: "allowed", mark: "", tone: "good" },
  unused: { text: "permitted, unused", mark: "○ ", tone: "" },
} as const;
export type TrafficStatus = keyof typeof STATUSES;

const ORDER = Object.keys(STATUSES);

export function byUrgency(a: { readonly status: TrafficStatus }, b: { readonly status: TrafficStatus }): number {
  return ORDER.indexOf(a.status) - ORDER.indexOf(b.status);
}

export function statusOf(connection: Connection): TrafficStatus {
  return outcomeOf(connection, Date.now());
}

/** Returns true for a status of denied traffic that is not known to be fixed. */
export function isBlocked(status: string | undefined): boolean {
  return status === "denied" || status === "idle";
}

/** Returns the name of one end. The API server is labeled, because its name is only an address or a node. */
export function endText(connection: Connection, side: "source" | "destination"): string {
  const name = endName(connection, side);
  return connection.latest[side].isApiServer ? `${name} (API server)` : name;
}

const SCRAPER_NAME = /prometheus|scrape|vmagent|alloy|grafana-agent|otel-|opentelemetry|datadog|telegraf|metricbeat/;
const SCRAPER_NAMESPACE = /monitor|metrics|observability|prometheus/;

/** The record does not have a connection's purpose, so this goes by the names of the port and of the source. */
function isScrape({ source, destination, port }: RecordedFlow): boolean {
  if (destination.kind !== "workload") return false;
  if (destination.ports?.some((named) => named.port === port && named.name.includes("metrics"))) return true;
  if (source.kind === "node") return false;
  const { name, namespace = "" } = source;
  if (SCRAPER_NAME.test(name)) return true;
  return namespace !== destination.namespace && SCRAPER_NAMESPACE.test(namespace);
}

/**
 * Returns true for traffic that most pods have: successful scrapes, DNS queries and connections from its own node, and late
 * packets. A denial by a policy is never routine.
 */
export function isRoutine(connection: Connection): boolean {
  if (isRoutineDrop(connection.latest)) return true;
  return statusOf(connection) === "allowed" && connection.flows.some((flow) => isDnsOrProbe(flow) || isScrape(flow));
}

function isDnsOrProbe({ port, service, source, direction, node }: RecordedFlow): boolean {
  const isDns = (service?.port ?? port) === 53;
  const isFromOwnNode = direction === "ingress" && source.kind === "node" && source.name === node;
  return isDns || isFromOwnNode;
}

/** Returns `TCP 443` or `ICMP`. */
export function portText({ protocol, port }: RecordedFlow): string {
  return `${protocol.toUpperCase().replace(/^\d/, "protocol $&")} ${port ?? ""}`.trim();
}

/** Identifies a connection across polls. */
export function connectionId({ latest }: Connection): string {
  return `${peerName(latest.source)} ${peerName(latest.destination)} ${portText(latest)} ${latest.decision.builtIn ?? ""}`.trim();
}
