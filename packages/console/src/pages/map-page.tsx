import type { FlowsView } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { EdgeDetails, EdgeTag } from "../components/edge-details.tsx";
import { GraphBar } from "../components/graph-bar.tsx";
import { LegendItem } from "../components/line-chart.tsx";
import { Paged } from "../components/paged.tsx";
import { Pending } from "../components/pending.tsx";
import { useModule } from "../components/use-module.ts";
import { formatCount } from "../data/format.ts";
import { type Polled, usePolled } from "../data/use-polled.ts";
import { routeHash } from "../data/use-route.ts";
import type { MapEdge, MapNode } from "../graph/map-view.ts";
import { type GraphView, useQuery } from "../graph/use-graph.ts";

const MAX_LISTED_PORTS = 4;

interface Props {
  readonly graph: GraphView;
  /**
   * URL parameters: the `namespace` to show by workload, a `search` text, the selected `edge`, and `show`, which is
   * `allowed` or `denied` to hide the other edges.
   */
  readonly query: URLSearchParams;
}

/** Renders which namespaces and workloads may reach each other, and the flows that agents have denied. */
export function MapPage({ graph, query }: Props): JSX.Element {
  const [namespace = "", search = "", selected = "", show = ""] = ["namespace", "search", "edge", "show"].map(
    (name) => query.get(name) ?? "",
  );
  const flows = usePolled<FlowsView>("/api/v1/flows");
  const view = useQuery(graph, "map", { namespace, search, denied: flows.value?.flows ?? [] }, namespace);
  const canvas = useModule(() => import("../components/map-canvas.tsx"));
  const link = (changes: Readonly<Record<string, string>>): string => {
    const entries = Object.entries({ namespace, search, show, edge: selected, ...changes });
    return routeHash("map", new URLSearchParams(entries.filter(([, value]) => value !== "")));
  };
  const nodeLink = ({ kind, name }: MapNode): string =>
    link(kind === "namespace" ? { namespace: name, search: "", edge: "" } : { search: name, edge: "" });
  const edges = (view?.edges ?? []).filter(({ kind }) => show === "" || kind === show);
  const edge = edges.find(({ id }) => id === selected);
  return (
    <>
      <div class="row bar">
        <span>
          {namespace === "" ? (
            <strong>All namespaces</strong>
          ) : (
            <>
              <a href={link({ namespace: "", search: "", edge: "" })}>All namespaces</a> / <strong>{namespace}</strong>
            </>
          )}
        </span>
        <span class="grow" />
        <label>
          Search{" "}
          <input
            type="search"
            value={search}
            placeholder={namespace === "" ? "namespace names" : "workload or namespace"}
            onInput={({ currentTarget }) => location.replace(link({ search: currentTarget.value, edge: "" }))}
          />
        </label>
        <label>
          Show{" "}
          <select value={show} onChange={({ currentTarget }) => location.replace(link({ show: currentTarget.value }))}>
            <option value="">all edges</option>
            <option>allowed</option>
            <option>denied</option>
          </select>
        </label>
      </div>
      {view !== undefined && view.omissions.length > 0 && <p class="notice warn">{view.omissions.join(" ")}</p>}
      <div class="map">
        <figure>
          {view === undefined || canvas.module === undefined || view.nodes.length === 0 ? (
            <p class="map-canvas dim">
              {canvas.error ??
                graph.error ??
                (view?.nodes.length === 0 ? "No workloads match." : `${graph.progress ?? "Loading the map"} …`)}
            </p>
          ) : (
            <canvas.module.MapCanvas
              nodes={view.nodes}
              edges={edges}
              selected={selected}
              onEdge={(id) => (location.hash = link({ edge: id }))}
              onNode={(node) => node.kind !== "group" && location.assign(nodeLink(node))}
            />
          )}
          <ul class="legend">
            <LegendItem name="Namespace" color="node" style="node" />
            <LegendItem name="Workload" color="link" style="node" />
            <LegendItem name="Allowed by policy" color="good" style="line" />
            <LegendItem name="Denied, as reported by agents" color="bad" style="limit" />
          </ul>
        </figure>
        <aside aria-label="Selected edge">
          {edge === undefined ? (
            <p class="dim">
              Select an edge to see its ports and the rules that decide it. Select a namespace to see its workloads.
            </p>
          ) : (
            <EdgeDetails key={edge.id} graph={graph} edge={edge} />
          )}
        </aside>
      </div>
      <FlowNotices flows={flows} />
      <GraphBar graph={graph} />
      {edges.length > 0 && (
        <EdgeTable key={namespace} edges={edges} nodeLink={nodeLink} edgeLink={(id) => link({ edge: id })} />
      )}
    </>
  );
}

/** Explains why denied flows may be missing from the map. */
function FlowNotices({ flows }: { readonly flows: Polled<FlowsView> }): JSX.Element {
  const { reportingAgents, unreachable = [], lostPackets = 0 } = flows.value ?? {};
  return (
    <>
      <Pending polled={flows} what="denied flows" />
      {reportingAgents === 0 && (
        <p class="notice">Denied flows are not shown, because no connected agent has flow logs enabled.</p>
      )}
      {unreachable.length > 0 && (
        <p class="notice warn">Denied flows from unreachable Typhas are not shown: {unreachable.join(", ")}</p>
      )}
      {lostPackets > 0 && (
        <p class="dim">Rate and size limits have discarded {formatCount(lostPackets)} sampled packets.</p>
      )}
    </>
  );
}

interface TableProps {
  readonly edges: readonly MapEdge[];
  readonly nodeLink: (node: MapNode) => string;
  readonly edgeLink: (id: string) => string;
}

/** Renders the map's edges as links, for keyboards and screen readers. */
function EdgeTable({ edges, nodeLink, edgeLink }: TableProps): JSX.Element {
  return (
    <section>
      <h2>Edges</h2>
      <Paged items={edges} size={25}>
        {(visible) => (
          <div class="scroll" tabIndex={0} role="region" aria-label="Edges">
            <table>
              <thead>
                <tr>
                  <th>From</th>
                  <th>To</th>
                  <th>Verdict</th>
                  <th>Ports</th>
                </tr>
              </thead>
              <tbody>
                {visible.map((edge) => (
                  <tr key={edge.id}>
                    {[edge.source, edge.target].map((node, i) => (
                      <td key={i}>{node.kind === "group" ? node.name : <a href={nodeLink(node)}>{node.name}</a>}</td>
                    ))}
                    <td>
                      <EdgeTag edge={edge} />
                    </td>
                    <td>
                      <a href={edgeLink(edge.id)}>
                        {edge.ports.slice(0, MAX_LISTED_PORTS).join("; ")}
                        {edge.ports.length > MAX_LISTED_PORTS && ` and ${edge.ports.length - MAX_LISTED_PORTS} more`}
                      </a>
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          </div>
        )}
      </Paged>
    </section>
  );
}
