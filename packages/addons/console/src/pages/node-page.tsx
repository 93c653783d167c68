import {
  assessFleet,
  bgpReports,
  clientLagMs,
  isAgent,
  isEnforcingAgent,
  isPausedAgent,
  omittedProblems,
} from "@bulrush/fleet";
import type { FleetState } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { GraphBar } from "../components/graph-bar.tsx";
import { Pending } from "../components/pending.tsx";
import { Problems } from "../components/problems.tsx";
import { Stats } from "../components/stats.tsx";
import { Table } from "../components/table.tsx";
import { PolicyLink } from "../components/verdict.tsx";
import { formatCount, formatDuration, formatTime } from "../data/format.ts";
import { currentValue, usePolled } from "../data/use-polled.ts";
import { routeHash } from "../data/use-route.ts";
import { Scope } from "../fleet/scope.tsx";
import { useGraph } from "../graph/use-graph.ts";
import { FlowsPage } from "./flows-page.tsx";

const MAX_POLICIES = 5;

/** Renders the agent, problems, BGP sessions, pods and flows of the node in the URL parameter `name`. */
export function NodePage({
  query,
  hasTypha,
}: {
  readonly query: URLSearchParams;
  readonly hasTypha: boolean;
}): JSX.Element {
  const node = query.get("name");
  const polled = usePolled<FleetState>(hasTypha ? "/api/v1/fleet/state" : undefined);
  const state = currentValue(polled);
  if (!node) return <p>Select a node on the Fleet page.</p>;
  return (
    <>
      {hasTypha && <Pending polled={polled} what="the agent's state" />}
      {polled.error !== undefined && <Stats items={[{ name: "Agent", value: "Unknown", tone: "warn" }]} />}
      {state !== undefined && <Agent node={node} state={state} />}
      {state !== undefined && <BgpSessions node={node} state={state} />}
      <Pods node={node} />
      <h2>Flows</h2>
      <FlowsPage key={node} query={query} node={node} />
    </>
  );
}

function Agent({ node, state }: { readonly node: string; readonly state: FleetState }): JSX.Element {
  const facts = { ...state, nowMs: Date.now() };
  const { problems, pods, agents } = assessFleet(facts, { nodes: [node] });
  // The problems that remain without any node are those of Typha and of stored objects.
  const general = new Set(assessFleet(facts, { nodes: [] }).problems.map(({ message }) => message));
  const [agent] = state.replicas
    .flatMap(({ name, value }) => value?.clients.map((client) => ({ ...client, typha: name })) ?? [])
    .filter((client) => client.hostname === node && isAgent(client))
    .sort((a, b) => b.connectedAt.localeCompare(a.connectedAt));
  if (agent === undefined && state.nodes?.includes(node) === false)
    return <p class="notice">No agent is connected as {node}, and no Node with this name is expected to run one.</p>;
  if (agent === undefined && state.replicas.some(({ value }) => value === undefined) && agents.missing === 0)
    return (
      <Stats
        items={[{ name: "Agent", value: "Unknown", note: "Its Typha may be one that does not respond", tone: "warn" }]}
      />
    );
  const lagMs = agent === undefined ? 0 : clientLagMs(agent);
  const currency = lagMs > 0 ? `${formatDuration(lagMs)} behind` : "Up to date";
  const progress = agent !== undefined && isPausedAgent(agent) ? "Paused" : currency;
  return (
    <>
      {agent === undefined && <Stats items={[{ name: "Agent", value: "Not connected", tone: "bad" }]} />}
      {agent !== undefined && (
        <Stats
          items={[
            {
              name: "Agent",
              value: isEnforcingAgent(agent) ? "Connected" : "Shadow mode",
              note: `version ${agent.version ?? "unknown"}`,
            },
            { name: "Typha", value: agent.typha, note: `since ${formatTime(Date.parse(agent.connectedAt))}` },
            {
              name: "Policy",
              value: isEnforcingAgent(agent) ? progress : "Not enforced",
              tone: agents.lagging > 0 || isPausedAgent(agent) ? "bad" : "good",
            },
            {
              name: "Pods without enforcement",
              value:
                agent.nodeReport && agent.appliedSequence !== null ? formatCount(pods.unprotected) : "Not reported",
              tone: pods.unprotected > 0 ? "bad" : "good",
            },
          ]}
        />
      )}
      <Problems
        problems={problems.filter(({ message }) => !general.has(message))}
        omittedProblems={agent === undefined ? 0 : omittedProblems(agent)}
      />
      {agent?.scopeKeys !== undefined && <Scope node={node} keys={agent.scopeKeys} />}
    </>
  );
}

function BgpSessions({ node, state }: { readonly node: string; readonly state: FleetState }): JSX.Element | null {
  const report = bgpReports(state.replicas.flatMap(({ value }) => value ?? [])).get(node);
  if (report === undefined) return null;
  const { sessions, sessionCount, establishedCount } = report;
  return (
    <section>
      <h2>
        BGP sessions ({formatCount(establishedCount)} of {formatCount(sessionCount)} established)
      </h2>
      {sessions.length > 0 && (
        <Table label="BGP sessions" columns={["Peer", "Configured by", "State", "Last error"]} items={sessions}>
          {(session) => (
            <tr key={`${session.address} ${session.source}`}>
              <td>{session.address}</td>
              <td>{session.source}</td>
              <td>
                <span class={session.state === "Established" ? "tag good" : "tag bad"}>{session.state}</span>
              </td>
              <td>{session.error}</td>
            </tr>
          )}
        </Table>
      )}
      {sessionCount > sessions.length && (
        <p class="dim">Showing {sessions.length} sessions, starting with those that are down.</p>
      )}
    </section>
  );
}

function PolicyLinks({ policies }: { readonly policies: readonly string[] }): JSX.Element {
  return (
    <>
      {policies.map((policy) => (
        <div key={policy}>
          <PolicyLink policy={policy} />
        </div>
      ))}
    </>
  );
}

function Pods({ node }: { readonly node: string }): JSX.Element {
  const query = useGraph("pods", node);
  const pods = query.value?.result;
  return (
    <section>
      <h2>Pods{pods && ` (${pods.length})`}</h2>
      <GraphBar query={query} />
      {pods !== undefined && pods.length > 0 && (
        <Table label="Pods" columns={["Pod", "Addresses", "Policies"]} items={pods}>
          {({ name, owner, addresses, policies }) => (
            <tr key={`${name} ${addresses[0]}`}>
              <td>
                <a href={routeHash("map", { workload: owner })}>{name}</a>
              </td>
              <td>{addresses.join(", ")}</td>
              <td class="small">
                <PolicyLinks policies={policies.slice(0, MAX_POLICIES)} />
                {policies.length > MAX_POLICIES && (
                  <details>
                    <summary>and {policies.length - MAX_POLICIES} more</summary>
                    <PolicyLinks policies={policies.slice(MAX_POLICIES)} />
                  </details>
                )}
                {policies.length === 0 && "No policy selects this pod"}
              </td>
            </tr>
          )}
        </Table>
      )}
    </section>
  );
}
