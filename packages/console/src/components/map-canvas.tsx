import cytoscape, {
  type Core,
  type ElementDefinition,
  type EventObject,
  type LayoutOptions,
  type Position,
  type StylesheetJson,
} from "cytoscape";
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import type { MapEdge, MapNode } from "../graph/map-view.ts";
import { type Colors, useColors } from "./use-colors.ts";

/** Above this many edges, their labels overlap. */
const MAX_LABELED_EDGES = 30;
/** Above this many nodes, equal angles would make the nodes at the top and bottom overlap. */
const MAX_EVENLY_SPACED_NODES = 10;
const MAX_LABEL_LENGTH = 24;
const MAX_FIT_ZOOM = 1.15;
const PADDING_PX = 24;

interface Props {
  readonly nodes: readonly MapNode[];
  readonly edges: readonly MapEdge[];
  /** The ID of the selected edge. */
  readonly selected: string;
  /** Called with an edge's ID, or with "" for a click on the background. */
  readonly onEdge: (id: string) => void;
  readonly onNode: (node: MapNode) => void;
}

/** Draws the connectivity map with Cytoscape.js. Import this module lazily. */
export function MapCanvas(props: Props): JSX.Element {
  const container = useRef<HTMLDivElement>(null);
  const core = useRef<Core>(undefined);
  const latest = useRef(props);
  latest.current = props;
  const colors = useColors();
  const elements = toElements(props);
  const drawing = JSON.stringify(elements);
  useEffect(() => {
    // The wheel scrolls the page, so buttons zoom instead.
    const cy = cytoscape({
      container: container.current,
      userZoomingEnabled: false,
      autounselectify: true,
      minZoom: 0.1,
      maxZoom: 4,
    });
    core.current = cy;
    cy.on("tap", ({ target }: EventObject) => {
      const { nodes, onEdge, onNode } = latest.current;
      const id = target === cy ? "" : (target as cytoscape.Singular).id();
      const node = nodes.find((candidate) => candidate.id === id);
      if (node === undefined) onEdge(id);
      else onNode(node);
    });
    cy.on("mouseover", "node", ({ target }) =>
      cy.edges().difference(target.connectedEdges().addClass("hovered")).addClass("faded"),
    );
    cy.on("mouseout", "node", () => cy.edges().removeClass("faded hovered"));
    cy.on("mouseover mouseout", "*", ({ type }) =>
      container.current?.classList.toggle("pointing", type === "mouseover"),
    );
    cy.on("resize", () => fit(cy));
    return () => cy.destroy();
  }, []);
  useEffect(() => void core.current?.style(styleOf(colors)), [colors]);
  useEffect(() => core.current && draw(core.current, elements), [drawing]);
  useEffect(() => {
    core.current?.edges().forEach((edge) => void edge.toggleClass("chosen", edge.id() === props.selected));
  }, [drawing, props.selected]);
  const zoom = (factor: number): void => {
    const cy = core.current;
    cy?.zoom({ level: cy.zoom() * factor, renderedPosition: { x: cy.width() / 2, y: cy.height() / 2 } });
  };
  return (
    <>
      <div
        ref={container}
        class="map-canvas"
        role="img"
        aria-label="Connectivity map. The Edges table lists the same edges."
      />
      <div class="row zoom">
        <button type="button" aria-label="Zoom in" onClick={() => zoom(1.4)}>
          +
        </button>
        <button type="button" aria-label="Zoom out" onClick={() => zoom(1 / 1.4)}>
          −
        </button>
        <button type="button" onClick={() => core.current && fit(core.current)}>
          Fit
        </button>
      </div>
    </>
  );
}

function toElements({ nodes, edges: all, selected }: Props): ElementDefinition[] {
  // Most nodes may reach themselves, so those loops would only add clutter.
  const edges = all.filter(
    ({ id, kind, source, target }) => kind === "denied" || source.id !== target.id || id === selected,
  );
  const shorten = (text: string): string =>
    text.length > MAX_LABEL_LENGTH
      ? `${text.slice(0, MAX_LABEL_LENGTH / 2)}…${text.slice(1 - MAX_LABEL_LENGTH / 2)}`
      : text;
  const isDense = edges.length > MAX_LABELED_EDGES;
  return [
    ...nodes.map(({ id, kind, name }) => {
      const label = shorten(name);
      return { data: { id, label, width: 28 + 8.5 * label.length }, classes: kind };
    }),
    ...edges.map(({ id, kind, source, target, ports, isOpen }) => ({
      data: {
        id,
        source: source.id,
        target: target.id,
        label: ports.length === 1 ? shorten(ports[0] ?? "") : `${ports[0]} +${ports.length - 1}`,
      },
      // Unrestricted edges are faint, so that those which policy narrows stand out.
      classes: [kind, ...(isOpen ? ["open"] : []), ...(isDense ? ["dense"] : [])],
    })),
  ];
}

/**
 * Replaces the elements. If the nodes are the same, they stay in place, so that a new denied flow does not move them.
 */
function draw(cy: Core, elements: ElementDefinition[]): void {
  const before = new Map(cy.nodes().map((node) => [node.id(), { ...node.position() }] as const));
  cy.elements().remove();
  cy.add(elements);
  if (
    cy.nodes().length === before.size &&
    cy
      .nodes()
      .toArray()
      .every((node) => before.has(node.id()))
  ) {
    cy.nodes().positions((node) => before.get(node.id()) ?? node.position());
    return;
  }
  cy.layout(layoutOf(cy)).run();
  fit(cy);
}

/** Places the nodes on an ellipse. Policy graphs are dense, so other layouts draw edges through nodes. */
function layoutOf(cy: Core): LayoutOptions {
  const count = cy.nodes().length;
  const rows = Math.ceil(count / 2);
  const radiusX = Math.max(count > MAX_EVENLY_SPACED_NODES ? 220 : 170, cy.width() / 2 - 90);
  const radiusY = Math.max(22 * rows, cy.height() / 2 - 50);
  const positionOf = (i: number): Position => {
    if (count <= MAX_EVENLY_SPACED_NODES) {
      const angle = Math.PI * (1 + (2 * i + 1) / count);
      return { x: radiusX * Math.cos(angle), y: radiusY * Math.sin(angle) };
    }
    // Alternate between the sides. Similar names are often connected, and an edge between neighbors is barely visible.
    const y = (2 * Math.floor(i / 2) + 1) / rows - 1;
    return { x: (i % 2 === 0 ? -1 : 1) * radiusX * Math.sqrt(1 - y * y), y: radiusY * y };
  };
  return { name: "preset", positions: Object.fromEntries(cy.nodes().map((node, i) => [node.id(), positionOf(i)])) };
}

function fit(cy: Core): void {
  cy.fit(undefined, PADDING_PX);
  if (cy.zoom() > MAX_FIT_ZOOM) cy.zoom(MAX_FIT_ZOOM).center();
}

function styleOf(colors: Colors): StylesheetJson {
  const text = { "font-family": "system-ui, sans-serif" };
  const stroke = (color: string) => ({ "line-color": color, "target-arrow-color": color, color });
  return [
    {
      selector: "node",
      style: {
        ...text,
        label: "data(label)",
        shape: "round-rectangle",
        width: "data(width)",
        height: 34,
        "font-size": 15,
        "text-valign": "center",
        color: colors("text"),
        "background-color": colors("node"),
        "border-color": colors("link"),
        "border-width": 1.5,
      },
    },
    { selector: "node.workload", style: { "background-color": colors("link"), color: colors("panel") } },
    {
      selector: "node.group",
      style: { "background-color": colors("panel"), "border-color": colors("dim"), "border-style": "dashed" },
    },
    {
      selector: "edge",
      style: {
        ...text,
        ...stroke(colors("good")),
        // Near the arrow, because edges cross in the middle.
        "target-label": "data(label)",
        "target-text-offset": 85,
        width: 1.5,
        "curve-style": "bezier",
        "control-point-step-size": 44,
        "target-arrow-shape": "triangle",
        "font-size": 11,
        "target-text-rotation": "autorotate",
        "text-events": "yes",
        "text-background-color": colors("panel"),
        "text-background-opacity": 1,
        "text-background-padding": "2px",
      },
    },
    { selector: "edge.open", style: { "line-opacity": 0.45, width: 1 } },
    { selector: "edge.dense", style: { "target-label": "", width: 1, opacity: 0.8, "control-point-step-size": 12 } },
    { selector: "edge.dense.open", style: { opacity: 0.4 } },
    {
      selector: "edge.denied",
      style: { ...stroke(colors("bad")), "line-style": "dashed", width: 2.5, opacity: 1, "z-index": 1 },
    },
    { selector: "edge:loop", style: { "target-label": "", "control-point-step-size": 60 } },
    { selector: "edge.faded", style: { opacity: 0.04 } },
    { selector: "edge.hovered", style: { opacity: 1 } },
    {
      selector: "edge.chosen",
      style: {
        "target-label": "data(label)",
        opacity: 1,
        "z-index": 2,
        "underlay-color": colors("warn"),
        "underlay-opacity": 0.3,
        "underlay-padding": 6,
      },
    },
  ];
}
