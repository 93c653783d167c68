import type { ElkExtendedEdge, ElkNode, ElkPoint } from "elkjs/lib/elk-api.js";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { changedHash } from "../data/use-route.ts";
import { STATUSES } from "../flows/status.ts";
import { type Box, type Edge, edgeId, edgeLabel, pairId, type TrafficMap } from "./build-map.ts";
import { FONTS, LINE_HEIGHT, linesOf, useLayout } from "./use-layout.ts";
import { useZoom } from "./use-zoom.ts";

const CORNER_RADIUS = 6;
const ZOOM_STEP = 1.5;

interface Props {
  readonly map: TrafficMap;
  /** The `pairId` of the selected edges. */
  readonly selected: string;
  /** Identifies the filters. When it changes, the whole map is brought into view. */
  readonly view: string;
}

/** Draws a map in SVG. Each box and edge is a link, which the keyboard's focus brings into view. Import this module lazily. */
export function MapDrawing({ map, selected, view }: Props): JSX.Element {
  const { drawing, error } = useLayout(map);
  const { width = 1, height = 1, children = [], edges = [] } = drawing?.graph ?? {};
  const [svg, setSvg] = useState<SVGSVGElement | null>(null);
  const { fit, zoomBy, reveal } = useZoom(svg, width, height, view);
  useEffect(() => reveal(svg?.querySelector("[aria-current=true]")), [svg, selected]);
  if (drawing === undefined) return <p class="dim">{error ?? "Loading the map …"}</p>;
  return (
    <div class="drawing" onFocusIn={() => reveal(svg?.querySelector("a:focus-visible"))}>
      <div class="zoom">
        <button type="button" aria-label="Zoom in" onClick={() => zoomBy(ZOOM_STEP)}>
          +
        </button>
        <button type="button" aria-label="Zoom out" onClick={() => zoomBy(1 / ZOOM_STEP)}>
          −
        </button>
        <button type="button" onClick={fit}>
          Fit
        </button>
      </div>
      <svg ref={setSvg} style={{ font: FONTS.small }} aria-label="Map">
        {Object.keys(STATUSES).map((status) => (
          <marker key={status} id={`arrow-${status}`} class={status} markerUnits="userSpaceOnUse" orient="auto">
            <path d="M1,0 l-8,-4 v8 z" />
          </marker>
        ))}
        <g>
          {/* The most urgent edges are drawn last, on top of the others. */}
          {drawing.map.edges
            .map((edge, i) => (
              <EdgeShape key={edgeId(edge)} edge={edge} shape={edges[i] ?? {}} isSelected={pairId(edge) === selected} />
            ))
            .reverse()}
          {drawing.map.boxes.map((box, i) => (
            <BoxShape key={box.id} box={box} shape={children[i] ?? {}} />
          ))}
        </g>
      </svg>
    </div>
  );
}

/** A box opens its own map, or lists its traffic if it has none. */
function BoxShape({ box, shape }: { readonly box: Box; readonly shape: Partial<ElkNode> }): JSX.Element {
  const { x = 0, y = 0, width = 0, height = 0 } = shape;
  const { id, kind, name, note, scope } = box;
  return (
    <a
      class={`box ${kind}`}
      href={changedHash(scope ? { ...scope, search: "", selected: "" } : { selected: id })}
      data-id={id}
    >
      <rect {...{ x, y, width, height }} rx={CORNER_RADIUS} />
      <text style={{ font: FONTS.name }}>
        {linesOf(name).map((line, i) => (
          <tspan key={i} x={x + width / 2} y={y + 5 + LINE_HEIGHT * (i + 0.5)}>
            {line}
          </tspan>
        ))}
      </text>
      {note && (
        <text class="dim" x={x + width / 2} y={y + height - 4 - LINE_HEIGHT / 2}>
          {note}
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
      <title>{`${source.name} → ${target.name}: ${edgeLabel(edge)}, ${STATUSES[status].text}`}</title>
      <path class="target" d={path} />
      <path class="route" d={path} marker-end={`url(#arrow-${status})`} />
      {text && <rect {...{ x, y, width, height }} rx={4} />}
      {text && (
        <text x={x + width / 2} y={y + height / 2}>
          {text}
        </text>
      )}
    </a>
  );
}

/** Rounded corners tell a turn from a crossing. */
function roundedPath(points: readonly ElkPoint[]): string {
  const steps = points.map((point, i) => {
    const previous = points[i - 1];
    const next = points[i + 1];
    const position = `${point.x},${point.y}`;
    if (previous === undefined || next === undefined) return position;
    return `${curveEnd(point, previous)} Q${position} ${curveEnd(point, next)}`;
  });
  return `M${steps.join(" L")}`;
}

/** Returns the "x,y" at which a corner's curve meets the segment to a neighbor, at most halfway along it. */
function curveEnd(corner: ElkPoint, neighbor: ElkPoint): string {
  const dx = neighbor.x - corner.x;
  const dy = neighbor.y - corner.y;
  const fraction = Math.min(0.5, CORNER_RADIUS / Math.hypot(dx, dy));
  return `${corner.x + fraction * dx},${corner.y + fraction * dy}`;
}
