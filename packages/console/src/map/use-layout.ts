import { messageOf } from "@bulrush/base";
import Elk, { type ELK, type ElkNode } from "elkjs/lib/elk-api.js";
import { useEffect, useState } from "preact/hooks";
import { edgeId, edgeLabel, type TrafficMap } from "./build-map.ts";

/** The map's fonts, which determine the sizes of its boxes and labels. */
export const FONTS = { name: "600 14px system-ui, sans-serif", small: "13px system-ui, sans-serif" } as const;

const OPTIONS = {
  "elk.algorithm": "layered",
  "elk.edgeRouting": "ORTHOGONAL",
  "elk.edgeLabels.inline": "true",
  "elk.layered.nodePlacement.strategy": "NETWORK_SIMPLEX",
  "elk.layered.thoroughness": "30",
  "elk.layered.spacing.nodeNodeBetweenLayers": "14",
  "elk.layered.spacing.edgeNodeBetweenLayers": "12",
  "elk.layered.spacing.edgeEdgeBetweenLayers": "8",
  "elk.spacing.edgeEdge": "14",
  "elk.spacing.edgeNode": "16",
  "elk.spacing.nodeSelfLoop": "20",
  "elk.spacing.componentComponent": "40",
};
/** The widest map that fits beside the details, in pixels. */
const PREFERRED_WIDTH = 880;
const BOX_HEIGHT = 44;
const ARROW_WIDTH = 14;

const ruler = new OffscreenCanvas(0, 0).getContext("2d");
let engine: { readonly elk: ELK; readonly failure: Promise<never> } | undefined;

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
    const { elk, failure } = (engine ??= startEngine());
    Promise.race([layOut(elk, map), failure]).then(
      (graph) => isCurrent && setLayout({ drawing: { map, graph } }),
      (error: unknown) => isCurrent && setLayout({ error: `Failed to lay out the map: ${messageOf(error)}` }),
    );
    return () => {
      isCurrent = false;
    };
  }, [JSON.stringify(toGraph(map, "DOWN"))]);
  return layout;
}

/** Draws from top to bottom, unless that is too wide and left to right is narrower, as it is for a star. */
async function layOut(elk: ELK, map: TrafficMap): Promise<ElkNode> {
  const down = await elk.layout(toGraph(map, "DOWN"));
  const { width = 0 } = down;
  if (width <= PREFERRED_WIDTH) return down;
  const right = await elk.layout(toGraph(map, "RIGHT"));
  return (right.width ?? 0) < width ? right : down;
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
    layoutOptions: { "elk.direction": direction },
    children: boxes.map(({ id, name, note }) => {
      const width = 24 + Math.max(widthOf(name, FONTS.name), widthOf(note, FONTS.small));
      const side = ARROW_WIDTH * edges.filter(({ source, target }) => source.id === id || target.id === id).length;
      return direction === "DOWN"
        ? { id, name, width: Math.max(width, side), height: BOX_HEIGHT }
        : { id, name, width, height: Math.max(BOX_HEIGHT, side) };
    }),
    edges: edges.map((edge) => {
      const text = edgeLabel(edge);
      const labels = [{ text, width: widthOf(text, FONTS.small) + 8, height: 18 }];
      return { id: edgeId(edge), sources: [edge.source.id], targets: [edge.target.id], labels };
    }),
  };
}

function widthOf(text: string, font: string): number {
  if (ruler === null) return 9 * text.length;
  ruler.font = font;
  return Math.ceil(ruler.measureText(text).width);
}
