/** An agent that is down cannot report that, so every replica exports the fleet's view of the agents. */
import { type Clock, withTimeout } from "@bulrush/base";
import { isAgent, isEnforcingAgent, isPausedAgent } from "@bulrush/fleet";
import type { FleetState, FleetView } from "@bulrush/proto/admin";
import type { Metrics } from "@bulrush/runtime";
import type { Fleet } from "./fleet.ts";

interface FleetMetricsOptions {
  readonly clock: Clock;
  readonly fleet: Pick<Fleet, "state" | "view">;
  /** Returns whether Kubernetes has lost contact with a node. */
  readonly isUnreachable: (node: string) => boolean;
}

interface NodeProblem {
  readonly node: string;
  readonly reason: "missing" | "unknown" | "lagging" | "shadow" | "unreachable" | "new" | "paused" | "excluded";
}

/** The time that a scrape waits for the other replicas before it serves the previous result. */
const SCRAPE_WAIT_MS = 1000;
/** A result is reused for this time per node, because its cost grows with the fleet: 60 s at 5,000 nodes. */
const TTL_MS_PER_NODE = 12;
const MIN_TTL_MS = 10_000;
const MAX_NODES_PER_REASON = 100;
const AGENT_STATES = ["connected", "missing", "unknown", "lagging"] as const;

/** Registers the gauges of the fleet's agents. They cause requests only while they are scraped. */
export function registerFleetMetrics(metrics: Metrics, { clock, fleet, isUnreachable }: FleetMetricsOptions): void {
  let agents: FleetView["agents"] | undefined;
  let problems: readonly NodeProblem[] = [];
  let expiresMs = -Infinity;

  async function refresh(): Promise<void> {
    expiresMs = Infinity;
    try {
      const [state, view] = await Promise.all([fleet.state(), fleet.view()]);
      agents = view.agents.expected === null ? undefined : view.agents;
      problems = nodeProblems(state, view, isUnreachable);
    } finally {
      expiresMs = clock.monotonicMs() + Math.max(MIN_TTL_MS, TTL_MS_PER_NODE * (agents?.expected ?? 0));
    }
  }

  metrics.beforeScrape(async () => {
    if (clock.monotonicMs() < expiresMs) return;
    // After a timeout, the refresh continues, and a later scrape gets its result.
    await withTimeout(clock, SCRAPE_WAIT_MS, refresh).catch(() => {});
  });
  metrics.gaugeFamilyFrom(
    {
      name: "bulrush_typha_agents",
      help: "Agents of the whole fleet that are connected, missing, unknown or lagging, as in bulrushctl status; absent until the Nodes are known",
      labels: ["state"],
    },
    () => AGENT_STATES.flatMap((state) => (agents === undefined ? [] : [[{ state }, agents[state]] as const])),
  );
  metrics.gaugeFamilyFrom(
    {
      name: "bulrush_typha_node_agent_problem",
      help: "1 for each node without an enforcing agent that keeps up, for up to 100 nodes per reason",
      labels: ["node", "reason"],
    },
    () => problems.map((labels) => [labels, 1] as const),
  );
}

function nodeProblems(state: FleetState, view: FleetView, isUnreachable: (node: string) => boolean): NodeProblem[] {
  const clients = state.replicas.flatMap(({ value }) => value?.clients ?? []);
  const withAgent = new Set(clients.filter(isAgent).map(({ hostname }) => hostname));
  const enforcing = new Set(clients.filter(isEnforcingAgent).map(({ hostname }) => hostname));
  const tainted = new Set(state.taintedNodes);
  const reasonOfAbsence = (node: string): NodeProblem["reason"] => {
    if (withAgent.has(node)) return "shadow";
    if (isUnreachable(node)) return "unreachable";
    if (tainted.has(node)) return "new";
    return view.agents.unknown > 0 ? "unknown" : "missing";
  };
  const absent = (state.nodes ?? []).filter((node) => !enforcing.has(node));
  const lagging = view.problems.filter(({ kind, subject }) => kind === "AgentLagging" && !isUnreachable(subject));
  const paused = new Set(clients.filter(isPausedAgent).map(({ hostname }) => hostname));
  const excluded = (state.excludedNodes ?? []).filter((node) => !withAgent.has(node));
  const all: NodeProblem[] = [
    ...[...paused].map((node) => ({ node, reason: "paused" as const })),
    ...excluded.map((node) => ({ node, reason: "excluded" as const })),
    ...absent.map((node) => ({ node, reason: reasonOfAbsence(node) })),
    ...lagging.map(({ subject }) => ({ node: subject, reason: "lagging" as const })),
  ];
  const byReason = Map.groupBy(all, ({ reason }) => reason);
  return [...byReason.values()].flatMap((group) => group.slice(0, MAX_NODES_PER_REASON));
}
