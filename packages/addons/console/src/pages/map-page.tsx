import { compareStrings } from "@bulrush/base";
import { endsOf } from "@bulrush/proto/flows";
import type { JSX } from "preact";
import { useEffect, useMemo, useRef } from "preact/hooks";
import { GraphBar } from "../components/graph-bar.tsx";
import { PagedList } from "../components/paged.tsx";
import { Pending } from "../components/pending.tsx";
import { useModule } from "../components/use-module.ts";
import { formatCount } from "../data/format.ts";
import { changedHash, routeHash } from "../data/use-route.ts";
import { ConnectionDetails, StatusTag } from "../flows/connection-details.tsx";
import { FlowFilters, Toggle } from "../flows/flow-filters.tsx";
import { byUrgency, STATUSES } from "../flows/status.ts";
import { ALL_NAMESPACES, hasWords, useFlows } from "../flows/use-flows.ts";
import { useGraph } from "../graph/use-graph.ts";
import { buildMap, pairId } from "../map/build-map.ts";
import { Denials } from "../map/denials.tsx";
import { type MapLink, observedLink, unusedLinks } from "../map/links.ts";
import { useOverview } from "../map/use-overview.ts";

/** Bounds the time that a layout takes. The least urgent edges are left out. */
const MAX_EDGES = 1000;
/** The list of workloads needs the cluster's whole state, so it is refreshed rarely. */
const WORKLOADS_PAUSE_MS = [60_000, 600_000] as const;
/** A larger state is not worth downloading for the workloads that have no flows, unless unused traffic is shown. */
const MAX_UNASKED_KEYS = 2000;

interface Props {
  /** The URL parameters of `useFlows`, and `unused` and `selected`, which is a box or a pair of boxes. */
  readonly query: URLSearchParams;
  /** The size of the cluster's state. Unknown to a tenant, who may not read it. */
  readonly stateKeys: number | undefined;
  /** False if uploads may have stopped. */
  readonly hasCurrentFlows: boolean;
}

/**
 * Renders the denials and the observed traffic of a namespace and, on request, the traffic that policy permits but that
 * was not observed. If the URL names no namespace, opens the one with the most current denials, or else a busy one.
 */
export function MapPage({ query, stateKeys = Infinity, hasCurrentFlows }: Props): JSX.Element {
  const { since = "", workload = "", search = "", selected = "" } = Object.fromEntries(query);
  const chosen = query.get("namespace") ?? /^(.*)\//.exec(workload)?.[1] ?? ALL_NAMESPACES;
  const namespace = chosen === ALL_NAMESPACES ? "" : chosen;
  const isOpening = !["namespace", "workload", "policy"].some((name) => query.has(name));
  const { opening, ...overview } = useOverview(since, isOpening);
  const isChoosing = isOpening && opening.value !== null;
  const chosenHash = isOpening && opening.value ? changedHash(opening.value) : undefined;
  useEffect(() => {
    if (chosenHash !== undefined) location.replace(chosenHash);
  }, [chosenHash]);
  const flows = useFlows(query, { isPaused: isChoosing });
  const { module, error } = useModule(() => import("../map/map-drawing.tsx"));
  // With these filters, the record lacks the flows that show what is in use.
  const canShowUnused = !query.has("verdict") && !query.has("policy");
  const showsUnused = canShowUnused && query.has("unused");
  const graph = useGraph("permitted", showsUnused ? namespace : undefined);
  const { permitted, incomplete = [] } = graph.value?.result ?? {};
  const isWhole = canShowUnused && namespace !== "" && workload === "";
  const listsWorkloads = isWhole && (showsUnused || stateKeys <= MAX_UNASKED_KEYS);
  const running = useGraph("workloads", listsWorkloads ? namespace : undefined, WORKLOADS_PAUSE_MS).value?.result;
  const map = useMemo(() => {
    const recorded = flows.value?.flows ?? [];
    const unused = unusedLinks(permitted ?? [], recorded).filter(
      ({ id, source, target }) =>
        hasWords(id, search) &&
        (!workload || [source, target].some((end) => `${end.namespace}/${end.name}` === workload)),
    );
    const seen = recorded.flatMap(endsOf).filter((end) => end.kind === "workload" && end.namespace === namespace);
    const workloads = [...(running ?? []), ...seen.map(({ name }) => name)].filter(
      (name) => isWhole && hasWords(name, search),
    );
    return buildMap([...flows.connections.map(observedLink), ...unused], workloads, namespace);
  }, [flows.connections, permitted, running, namespace, workload]);
  if (isChoosing) return <Pending polled={opening} what="the flows" />;
  const isElsewhere = (name: string): boolean => namespace !== "" && name !== namespace;
  const elsewhere = { denied: overview.denied.filter(isElsewhere), idle: overview.idle.filter(isElsewhere) };
  const links = map.edges
    .filter((edge) => [pairId(edge), edge.source.id, edge.target.id].includes(selected))
    .flatMap((edge) => edge.links);
  return (
    <>
      <FlowFilters query={query} flows={flows} known={overview.namespaces}>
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
      {map.edges.length > MAX_EDGES && (
        <p class="notice warn small">
          The map draws {formatCount(MAX_EDGES)} of {formatCount(map.edges.length)} edges, denials first. Search, or
          select a box.
        </p>
      )}
      {flows.value !== undefined && (
        <div class="map">
          <aside class="details" aria-label="Details">
            {links.length > 0 ? (
              <Selection key={selected} links={links} />
            ) : (
              <Denials
                edges={map.edges}
                elsewhere={elsewhere}
                isCurrent={hasCurrentFlows && flows.error === undefined}
              />
            )}
          </aside>
          <figure>
            <Legend showsUnused={showsUnused} />
            {module && map.boxes.length > 0 ? (
              <module.MapDrawing
                map={{ ...map, edges: map.edges.slice(0, MAX_EDGES) }}
                selected={selected}
                view={changedHash({ selected: "" })}
              />
            ) : (
              <p class="dim">
                {module ? "No flows match. Try a longer period, or show the permitted traffic." : error}
              </p>
            )}
          </figure>
        </div>
      )}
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

/** Lists the selected traffic, most urgent first. Takes the focus when it appears. */
function Selection({ links }: { readonly links: readonly MapLink[] }): JSX.Element {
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
