import { type Connection, localEnd, peerName } from "@bulrush/proto/flows";
import type { JSX } from "preact";
import { PagedList } from "../components/paged.tsx";
import { changedHash } from "../data/use-route.ts";
import { statusOf } from "../flows/status.ts";
import { ALL_NAMESPACES } from "../flows/use-flows.ts";
import { type Edge, edgeId, edgeLabel, pairId } from "./build-map.ts";

/** Returns the namespaces that recorded the connections: those with denials first, then those with more pairs of peers. */
export function rankNamespaces(connections: readonly Connection[]): string[] {
  const weights: Record<string, number> = { denied: 1e10, staged: 1e5 };
  const scoreOf = (group: readonly Connection[]): number => {
    // A port scan counts once.
    const pairOf = ({ latest }: Connection): string => `${peerName(latest.source)} ${peerName(latest.destination)}`;
    const pairs = new Map(group.map((each) => [pairOf(each) + statusOf(each), weights[statusOf(each)] ?? 1]));
    return pairs.values().reduce((a, b) => a + b);
  };
  return [...Map.groupBy(connections, ({ latest }) => localEnd(latest).namespace ?? ALL_NAMESPACES)]
    .map(([namespace, group]) => ({ namespace, score: scoreOf(group) }))
    .sort((a, b) => b.score - a.score || a.namespace.localeCompare(b.namespace))
    .map(({ namespace }) => namespace);
}

/** Lists the map's denied edges with their causes, and links to the namespaces in `elsewhere`. */
export function Denials({ edges, elsewhere }: { edges: readonly Edge[]; elsewhere: readonly string[] }): JSX.Element {
  const denied = edges.filter(({ status }) => status === "denied" || status === "staged");
  return (
    <>
      <h2>Denied</h2>
      {denied.length === 0 && <p>This map has no denied traffic.</p>}
      <PagedList items={denied} size={20} listClass="connections">
        {(edge) => (
          <li key={edgeId(edge)}>
            <a href={changedHash({ selected: pairId(edge) })}>
              {edge.source.name} → {edge.target.name}
            </a>{" "}
            <span class={`brief ${edge.status}`}>{edgeLabel(edge)}</span>
            <div class="dim small">
              {edge.status === "staged" ? "Staged, not enforced" : edge.links[0]?.connection?.latest.decision.by}
            </div>
          </li>
        )}
      </PagedList>
      {elsewhere.length > 0 && <h2>Denied elsewhere</h2>}
      <PagedList items={elsewhere} size={10} listClass="connections">
        {(namespace) => (
          <li key={namespace}>
            <a href={changedHash({ namespace, workload: "" })}>{namespace === ALL_NAMESPACES ? "Hosts" : namespace}</a>
          </li>
        )}
      </PagedList>
      <p class="dim small">
        Select an edge for its rules, or a box for only its traffic. Drag to pan, and scroll to zoom.
      </p>
    </>
  );
}
