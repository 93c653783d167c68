import type { DeniedFlowView } from "@bulrush/proto/admin";
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { formatCount, formatQuantity } from "../data/format.ts";
import { routeHash } from "../data/use-route.ts";
import type { MapConnection, MapEdge } from "../graph/map-view.ts";
import { type GraphView, useQuery } from "../graph/use-graph.ts";
import { Paged } from "./paged.tsx";
import { DecidedBy, VerdictTag } from "./verdict.tsx";

/** Renders the connections of a map edge with the rules that decide them. Takes the focus when it appears. */
export function EdgeDetails({ graph, edge }: { readonly graph: GraphView; readonly edge: MapEdge }): JSX.Element {
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => heading.current?.focus(), []);
  const { connections, total } = edge;
  return (
    <>
      <h2 ref={heading} tabIndex={-1}>
        <EdgeTag edge={edge} /> {edge.source.name} → {edge.target.name}
      </h2>
      <Paged items={connections} size={10}>
        {(visible) => (
          <ul class="connections">
            {visible.map((connection, i) => (
              <Connection key={connection.report?.id ?? i} graph={graph} connection={connection} />
            ))}
          </ul>
        )}
      </Paged>
      {total > connections.length && (
        <p class="dim small">
          Only the first {connections.length} of {formatCount(total)} connections are listed.
        </p>
      )}
    </>
  );
}

export function EdgeTag({ edge: { kind } }: { readonly edge: MapEdge }): JSX.Element {
  return <span class={`tag ${kind === "denied" ? "bad" : "good"}`}>{kind}</span>;
}

function Connection({
  graph,
  connection,
}: {
  readonly graph: GraphView;
  readonly connection: MapConnection;
}): JSX.Element {
  const { from, to, ports, flow, isPartial, report } = connection;
  const result = useQuery(graph, "explain", flow);
  const verdict = result?.ok === true ? result.explanations[0]?.verdict : undefined;
  const sides = [
    { name: "Egress", side: verdict?.egress },
    { name: "Ingress", side: verdict?.ingress },
    ...(verdict?.hosts ?? []).map((side) => ({ name: `Host endpoint ${side.endpoint}`, side })),
  ];
  return (
    <li>
      <div>
        <span class="name">
          {from} → {to}
        </span>{" "}
        <strong>{ports}</strong>
        {flow.ipVersion === "6" && <span class="dim small"> (IPv6)</span>}
        {isPartial && <span class="dim small"> (some pods only)</span>}
      </div>
      {(flow.from !== from || flow.to !== to) && (
        <div class="dim small">
          For example, {flow.from} → {flow.to}
        </div>
      )}
      {report !== undefined && <Report report={report} />}
      {report !== undefined && verdict?.verdict === "allow" && (
        <div class="text-warn small">The loaded snapshot allows this flow. Policy may have changed.</div>
      )}
      {result?.ok === false && <div class="text-warn small">{result.problem}</div>}
      {sides.map(
        ({ name, side }, i) =>
          side !== undefined && (
            <div key={i} class="small">
              {name}: <VerdictTag verdict={side.verdict} /> <DecidedBy by={side} />
              {side.policy === "" && <div class="dim">{side.why}</div>}
            </div>
          ),
      )}
      <a class="small" href={routeHash("explain", new URLSearchParams({ ...flow }))}>
        Explain {flow.protocol} {flow.port}
      </a>
    </li>
  );
}

function Report({ report }: { readonly report: DeniedFlowView }): JSX.Element {
  const { node, direction, packets, lastAt, resolved } = report;
  return (
    <div class="dim small">
      {formatQuantity(packets, "sampled packet")} denied at {direction} on {node}, last at{" "}
      {new Date(lastAt).toLocaleTimeString()}
      {resolved !== undefined && (
        <div>
          Resolved from <span class="name">{resolved.name}</span>: {resolved.reason}
        </div>
      )}
    </div>
  );
}
