import { type Connection, endName, isRoutineDrop, peerName, type RecordedFlow } from "@bulrush/proto/flows";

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
/** A denial without an attempt for this long is idle, as in `FlowDenial`. */
const IDLE_MS = 300_000;

export function byUrgency(a: { readonly status: TrafficStatus }, b: { readonly status: TrafficStatus }): number {
  return ORDER.indexOf(a.status) - ORDER.indexOf(b.status);
}

/** Returns the flow that gives a connection its status: a standing denial, a staged one, a fixed one, or the latest. */
export function decidingFlow({ latest, sides, flows, answered }: Connection): RecordedFlow {
  if (isDenied(latest) && !isFixed(latest)) return latest;
  const staged = sides.find(isStagedDenial);
  if (staged !== undefined) return staged;
  // A connection that both ends now allow, but that still gets no reply, must not look repaired.
  if (answered === 0 && !sides.some(isDenied)) return latest;
  return flows.find((flow) => isDenied(flow) && isFixed(flow)) ?? latest;
}

/** Returns the status of a connection. A denial has its current status, even if an earlier period is selected. */
export function statusOf(connection: Connection): TrafficStatus {
  const flow = decidingFlow(connection);
  if (isDenied(flow)) {
    // A large answer has the state of only its first denials.
    const state = flow.denial?.state ?? (Date.now() - flow.lastMs > IDLE_MS ? "idle" : "ongoing");
    return state === "ongoing" ? "denied" : state;
  }
  if (isStagedDenial(flow)) return "staged";
  return connection.answered === 0 ? "unanswered" : "allowed";
}

/** Returns true for a status of denied traffic that is not known to be fixed. */
export function isBlocked(status: string | undefined): boolean {
  return status === "denied" || status === "idle";
}

export function isFixed({ denial }: RecordedFlow): boolean {
  return denial?.state === "fixed";
}

function isDenied({ decision }: RecordedFlow): boolean {
  return decision.verdict === "deny";
}

function isStagedDenial(flow: RecordedFlow): boolean {
  return flow.staged?.verdict === "deny" && !isFixed(flow);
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
