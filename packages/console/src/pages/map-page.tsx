import { compareStrings } from "@bulrush/base";
import type { JSX } from "preact";
import { useEffect, useMemo, useRef } from "preact/hooks";
import { GraphBar } from "../components/graph-bar.tsx";
import { PagedList } from "../components/paged.tsx";
import { formatCount } from "../data/format.ts";
import { changedHash, routeHash } from "../data/use-route.ts";
import { ConnectionDetails, StatusTag } from "../flows/connection-details.tsx";
import { FlowFilters, Toggle } from "../flows/flow-filters.tsx";
import { byUrgency, STATUSES } from "../flows/status.ts";
import { hasWords, useFlows } from "../flows/use-flows.ts";
import { useGraph } from "../graph/use-graph.ts";
import { type Box, buildMap, pairId } from "../map/build-map.ts";
import { type Link, observedLink, unusedLinks } from "../map/links.ts";
import { boxHash, MapDrawing } from "../map/map-drawing.tsx";

interface Props {
  /** The URL parameters of `useFlows`, and `app`, `unused` and `selected`, which is a box or a pair of boxes. */
  readonly query: URLSearchParams;
}

/** Renders the observed traffic and, on request, the traffic that policy permits but that was not observed. */
export function MapPage({ query }: Props): JSX.Element {
  const { app = "", workload = "", search = "", selected = "" } = Object.fromEntries(query);
  const namespace = query.get("namespace") ?? /^(.*)\//.exec(workload)?.[1] ?? "";
  const flows = useFlows(query);
  // With these filters, the record lacks the flows that show what is in use.
  const canShowUnused = !query.has("verdict") && !query.has("policy");
  const showsUnused = canShowUnused && query.has("unused");
  const graph = useGraph("permitted", showsUnused ? namespace : undefined);
  const { permitted, incomplete = [] } = graph.value?.result ?? {};
  const map = useMemo(() => {
    const unused = permitted && flows.value ? unusedLinks(permitted, flows.value.flows) : [];
    const links = [...flows.connections.map(observedLink), ...unused.filter(({ id }) => hasWords(id, search))];
    return buildMap(links, { namespace, app, workload });
  }, [flows.connections, permitted, namespace, app, workload]);
  const links = map.edges
    .filter((edge) => [pairId(edge), edge.source.id, edge.target.id].includes(selected))
    .flatMap((edge) => edge.links);
  return (
    <>
      <FlowFilters query={query} flows={flows}>
        {canShowUnused && (
          <Toggle query={query} name="unused">
            Permitted but unused
          </Toggle>
        )}
      </FlowFilters>
      {showsUnused && <GraphBar query={graph} />}
      {incomplete.length > 0 && (
        <p class="notice warn small">Some permitted traffic is missing: {incomplete.join("; ")}.</p>
      )}
      <div class="map">
        <figure>
          <Legend showsUnused={showsUnused} />
          {map.boxes.length > 0 ? (
            <MapDrawing map={map} selected={selected} />
          ) : (
            <p class="drawing dim">
              {flows.value && "No flows match. Try a longer period, or show the permitted traffic."}
            </p>
          )}
        </figure>
        <aside class="details" aria-label="Details">
          {links.length > 0 ? <Selection key={selected} links={links} /> : <Guide others={map.others} />}
        </aside>
      </div>
    </>
  );
}

function Legend({ showsUnused }: { readonly showsUnused: boolean }): JSX.Element {
  const entries = Object.entries(STATUSES).filter(([status]) => showsUnused || status !== "unused");
  return (
    <ul class="legend">
      {entries.map(([status, { mark, text }]) => (
        <li key={status} class={status}>
          <svg width={30} height={8} aria-hidden="true">
            <path class="route" d="M0,4 h30" />
          </svg>{" "}
          {mark}
          {text}
        </li>
      ))}
    </ul>
  );
}

function Guide({ others }: { readonly others: readonly Box[] }): JSX.Element {
  return (
    <>
      <p class="dim">
        Select an edge to see its connections and the rules that decide them. Select a box to see only its traffic. A
        port without a protocol is TCP.
      </p>
      {others.length > 0 && (
        <>
          <h2>{formatCount(others.length)} others</h2>
          <p class="dim">
            The map keeps the boxes with denied traffic or the most peers. Search, or open one of these:
          </p>
          <PagedList items={others} size={15}>
            {(box) => (
              <li key={box.id}>
                {box.scope ? <a href={boxHash(box)}>{box.name}</a> : box.name} <span class="dim">{box.note}</span>
              </li>
            )}
          </PagedList>
        </>
      )}
    </>
  );
}

/** Lists the selected traffic, most urgent first. Takes the focus when it appears. */
function Selection({ links }: { readonly links: readonly Link[] }): JSX.Element {
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => heading.current?.focus(), []);
  const sorted = links.toSorted((a, b) => byUrgency(a, b) || compareStrings(a.id, b.id));
  return (
    <>
      <a class="close" href={changedHash({ selected: "" })}>
        Close
      </a>
      <h2 ref={heading} tabIndex={-1}>
        Selected traffic
      </h2>
      <PagedList items={sorted} size={5} listClass="connections">
        {({ id, connection, permitted, port }) => (
          <li key={id}>
            {connection && <ConnectionDetails connection={connection} />}
            {permitted && (
              <>
                <p>
                  <StatusTag status="unused" /> <strong>{port}</strong>
                </p>
                <p class="name">
                  {permitted.source.id} → {permitted.target.id}
                </p>
                {permitted.example ? (
                  <a href={routeHash("explain", { ...permitted.example })}>Explain</a>
                ) : (
                  "Some pods only"
                )}
              </>
            )}
          </li>
        )}
      </PagedList>
    </>
  );
}
