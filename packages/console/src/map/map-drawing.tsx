import type { ElkExtendedEdge, ElkNode, ElkPoint } from "elkjs/lib/elk-api.js";
import type { JSX } from "preact";
import { changedHash } from "../data/use-route.ts";
import { STATUSES } from "../flows/status.ts";
import { type Box, type Edge, edgeId, pairId, type TrafficMap } from "./build-map.ts";
import { FONTS, useLayout } from "./use-layout.ts";

/** A wider map scrolls, so that its text stays readable. */
const MIN_SCALE = 0.85;
const CORNER_RADIUS = 6;

/** Returns the link that opens a box, or that lists its traffic if it has no map of its own. */
export function boxHash({ id, scope }: Box): string {
  return changedHash(scope ? { ...scope, selected: "" } : { selected: id });
}

/** Draws a map in SVG. Each box and edge is a link. */
export function MapDrawing({ map, selected }: { readonly map: TrafficMap; readonly selected: string }): JSX.Element {
  const { drawing, error } = useLayout(map);
  if (drawing === undefined) return <p class="drawing dim">{error ?? "Loading the map …"}</p>;
  const { width = 0, height = 0, children = [], edges = [] } = drawing.graph;
  return (
    <div class="drawing">
      <svg
        viewBox={`0 0 ${width} ${height}`}
        style={{ maxWidth: `${width}px`, minWidth: `${MIN_SCALE * width}px`, font: FONTS.small }}
        aria-label="Map"
      >
        {Object.keys(STATUSES).map((status) => (
          <marker key={status} id={`arrow-${status}`} class={status} markerUnits="userSpaceOnUse" orient="auto">
            <path d="M1,0 l-9,-4.5 v9 z" />
          </marker>
        ))}
        {drawing.map.edges.map((edge, i) => (
          <EdgeShape key={edgeId(edge)} edge={edge} shape={edges[i] ?? {}} isSelected={pairId(edge) === selected} />
        ))}
        {drawing.map.boxes.map((box, i) => (
          <BoxShape key={box.id} box={box} shape={children[i] ?? {}} />
        ))}
      </svg>
    </div>
  );
}

function BoxShape({ box, shape }: { readonly box: Box; readonly shape: Partial<ElkNode> }): JSX.Element {
  const { x = 0, y = 0, width = 0, height = 0 } = shape;
  return (
    <a class={`box ${box.kind}`} href={boxHash(box)} data-id={box.id}>
      <rect {...{ x, y, width, height }} rx={CORNER_RADIUS} />
      <text x={x + width / 2} y={y + height / 2} dy={box.note ? -9 : 0} style={{ font: FONTS.name }}>
        {box.name}
      </text>
      {box.note && (
        <text class="dim" x={x + width / 2} y={y + height / 2} dy={10}>
          {box.note}
        </text>
      )}
    </a>
  );
}

interface EdgeProps {
  readonly edge: Edge;
  readonly shape: Partial<ElkExtendedEdge>;
  readonly isSelected: boolean;
}

function EdgeShape({ edge, shape: { sections = [], labels = [] }, isSelected }: EdgeProps): JSX.Element {
  const { source, target, status } = edge;
  const { x = 0, y = 0, width = 0, height = 0, text } = labels[0] ?? {};
  const path = roundedPath(
    sections.flatMap(({ startPoint, bendPoints = [], endPoint }) => [startPoint, ...bendPoints, endPoint]),
  );
  return (
    <a
      class={`edge ${status}`}
      href={changedHash({ selected: pairId(edge) })}
      aria-current={isSelected}
      data-id={edgeId(edge)}
    >
      <title>{`${source.name} → ${target.name}: ${text}, ${STATUSES[status].text}`}</title>
      <path class="target" d={path} />
      <path class="route" d={path} marker-end={`url(#arrow-${status})`} />
      <rect {...{ x, y, width, height }} rx={4} />
      <text x={x + width / 2} y={y + height / 2}>
        {text}
      </text>
    </a>
  );
}

/** Rounded corners tell a turn from a crossing. */
function roundedPath(points: readonly ElkPoint[]): string {
  const steps = points.map(({ x, y }, i) => {
    const toward = (other: ElkPoint = { x, y }): string => {
      const share = Math.min(0.5, CORNER_RADIUS / Math.hypot(other.x - x, other.y - y));
      return `${x + share * (other.x - x)},${y + share * (other.y - y)}`;
    };
    const isEnd = i === 0 || i === points.length - 1;
    return isEnd ? `${x},${y}` : `${toward(points[i - 1])} Q${x},${y} ${toward(points[i + 1])}`;
  });
  return `M${steps.join(" L")}`;
}
