import { maxOf, messageOf } from "@bulrush/base";
import Elk, { type ELK, type ElkNode } from "elkjs/lib/elk-api.js";
import { useEffect, useState } from "preact/hooks";
import { edgeId, edgeLabel, type TrafficMap } from "./build-map.ts";

/** The map's fonts, which determine the sizes of its boxes and labels. */
export const FONTS = { name: "500 15px system-ui, sans-serif", small: "13px system-ui, sans-serif" } as const;
export const LINE_HEIGHT = 18;

const OPTIONS = {
  "elk.algorithm": "layered",
  "elk.edgeLabels.inline": "true",
  "elk.layered.spacing.nodeNodeBetweenLayers": "24",
  "elk.layered.spacing.edgeNodeBetweenLayers": "14",
  "elk.layered.spacing.edgeEdgeBetweenLayers": "7",
  "elk.spacing.nodeNode": "14",
  "elk.spacing.nodeSelfLoop": "16",
};
const CAREFUL = { "elk.layered.nodePlacement.strategy": "NETWORK_SIMPLEX", "elk.layered.thoroughness": "30" };
/** The careful layout of hundreds of edges would take minutes. */
const FAST = {
  "elk.edgeRouting": "POLYLINE",
  "elk.layered.nodePlacement.strategy": "SIMPLE",
  "elk.layered.thoroughness": "1",
  "elk.layered.crossingMinimization.greedySwitch.type": "OFF",
  "elk.spacing.edgeEdge": "3",
};
/** A map with more edges gets the fast layout, in one direction only. */
const MAX_CAREFUL_EDGES = 100;
/** The width of the map's frame on a laptop, divided by its height. */
const ASPECT_RATIO = 1.6;
/** In pixels, for both sides together. */
const BOX_PADDING = { x: 18, y: 10 };
/** A longer name is split into two lines, if it has a place to break. */
const MAX_LINE_LENGTH = 16;

const ruler = new OffscreenCanvas(0, 0).getContext("2d");
let engine: { readonly elk: ELK; readonly failure: Promise<never> } | undefined;
/** The worker cannot be interrupted, so layouts wait here, where an outdated one can be skipped. */
let queue = Promise.resolve();

interface Layout {
  /** A map and its positions. The children and edges of `graph` are in the map's order. */
  readonly drawing?: { readonly map: TrafficMap; readonly graph: ElkNode };
  readonly error?: string;
}

/** Lays a map out in a web worker, only when its boxes, edges or labels change. Until then, returns the last layout. */
export function useLayout(map: TrafficMap): Layout {
  const [layout, setLayout] = useState<Layout>({});
  useEffect(() => {
    let isCurrent = true;
    engine ??= startEngine();
    const { elk, failure } = engine;
    // A result is shown even if it is outdated, because a busy map may change faster than it is laid out.
    queue = queue
      .then(async () => {
        if (!isCurrent) return;
        const graph = await Promise.race([layOut(elk, map), failure]);
        setLayout({ drawing: { map, graph } });
      })
      .catch((error: unknown) => setLayout({ error: `Failed to lay out the map: ${messageOf(error)}` }));
    return () => {
      isCurrent = false;
    };
  }, [JSON.stringify(toGraph(map, "DOWN"))]);
  return layout;
}

/** Draws from left to right, unless top to bottom fits the frame at a larger scale. */
async function layOut(elk: ELK, map: TrafficMap): Promise<ElkNode> {
  const right = await elk.layout(toGraph(map, "RIGHT"));
  if (map.edges.length > MAX_CAREFUL_EDGES) return right;
  const down = await elk.layout(toGraph(map, "DOWN"));
  const sizeOf = ({ width = 0, height = 0 }: ElkNode): number => Math.max(width, height * ASPECT_RATIO);
  return sizeOf(down) < sizeOf(right) ? down : right;
}

function startEngine(): NonNullable<typeof engine> {
  const worker = new Worker("layout-worker.js");
  const failure = new Promise<never>((_, reject) => {
    worker.onerror = () => reject(new Error("the layout worker did not start. Reload the page."));
  });
  return { elk: new Elk.default({ workerFactory: () => worker, defaultLayoutOptions: OPTIONS }), failure };
}

function toGraph({ boxes, edges }: TrafficMap, direction: "DOWN" | "RIGHT"): ElkNode {
  return {
    id: "root",
    layoutOptions: { "elk.direction": direction, ...(edges.length > MAX_CAREFUL_EDGES ? FAST : CAREFUL) },
    children: boxes.map(({ id, name, note }) => {
      const lines = linesOf(name);
      const lineWidths = lines.map((line) => widthOf(line, FONTS.name));
      const width = BOX_PADDING.x + maxOf([widthOf(note, FONTS.small), ...lineWidths]);
      const lineCount = lines.length + (note ? 1 : 0);
      const height = BOX_PADDING.y + LINE_HEIGHT * lineCount;
      // ELK ignores `note` and `lines`, but a change in them must cause a new drawing.
      return { id, note, width, height, lines };
    }),
    edges: edges.map((edge) => {
      // The ports of allowed traffic are in the destination's box.
      const text = edgeLabel(edge);
      const labels =
        edge.status === "allowed" ? [] : [{ text, width: widthOf(text, FONTS.small) + 8, height: LINE_HEIGHT }];
      return { id: edgeId(edge), sources: [edge.source.id], targets: [edge.target.id], labels };
    }),
  };
}

/** Breaks a long name at the separator nearest to its middle. Helm prefixes each name with its release's. */
export function linesOf(name: string): string[] {
  const breaks = Array.from(name.matchAll(/[-.](?=.)/g), ({ index }) => index + 1);
  const middle = name.length / 2;
  const [at] = breaks.sort((a, b) => Math.abs(a - middle) - Math.abs(b - middle));
  return at === undefined || name.length <= MAX_LINE_LENGTH ? [name] : [name.slice(0, at), name.slice(at)];
}

function widthOf(text: string, font: string): number {
  if (ruler === null) return 9 * text.length;
  ruler.font = font;
  return Math.ceil(ruler.measureText(text).width);
}
