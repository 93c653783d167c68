import { select } from "d3-selection";
import { type D3ZoomEvent, zoom, zoomIdentity, zoomTransform } from "d3-zoom";
import { useLayoutEffect, useMemo } from "preact/hooks";

/** Fitting a small map to the view enlarges it by at most this factor. */
const MAX_FIT_SCALE = 1.15;
/** At this scale, names are 11 pixels high. */
const READABLE_SCALE = 0.74;

interface Zoom {
  readonly fit: () => void;
  readonly zoomBy: (factor: number) => void;
  /** Centers the text of a box or edge, or else the edge, unless it is already in view and readable. */
  readonly reveal: (link: Element | null | undefined) => void;
}

/**
 * Lets the user pan and zoom the last child of `svg`. Until the user does, keeps all of it in view.
 *
 * @param view Identifies what is shown. When it changes, the drawing is fitted again.
 */
export function useZoom(svg: SVGSVGElement | null, width: number, height: number, view: string): Zoom {
  const state = useMemo(() => ({ isMoved: false }), [view]);
  const behavior = useMemo(() => zoom<SVGSVGElement, unknown>().scaleExtent([0.02, 3]), []);
  const center = (x: number, y: number, scale: number): void => {
    if (svg === null) return;
    const middle = zoomIdentity.translate(svg.clientWidth / 2, svg.clientHeight / 2);
    behavior.transform(select(svg), middle.scale(scale).translate(-x, -y));
  };
  const fit = (): void => {
    state.isMoved = false;
    if (svg === null) return;
    const scale = Math.min(MAX_FIT_SCALE, svg.clientWidth / width, svg.clientHeight / height);
    center(width / 2, height / 2, scale);
  };
  useLayoutEffect(() => {
    if (svg === null) return;
    behavior.on("zoom", ({ transform, sourceEvent }: D3ZoomEvent<SVGSVGElement, unknown>) => {
      // Only a user's gesture has a source event.
      if (sourceEvent) state.isMoved = true;
      svg.lastElementChild?.setAttribute("transform", transform.toString());
    });
    select(svg).call(behavior);
    // The observer also reports the first size.
    const observer = new ResizeObserver(() => {
      if (!state.isMoved) fit();
    });
    observer.observe(svg);
    return () => observer.disconnect();
  }, [svg, width, height, state]);
  return {
    fit,
    zoomBy: (factor) => {
      state.isMoved = true;
      if (svg) behavior.scaleBy(select(svg), factor);
    },
    reveal: (link) => {
      const shape = link?.querySelector("text") ?? link;
      if (svg === null || !(shape instanceof SVGGraphicsElement)) return;
      const box = shape.getBBox();
      const transform = zoomTransform(svg);
      const middle: [number, number] = [box.x + box.width / 2, box.y + box.height / 2];
      const [x, y] = transform.apply(middle);
      const isInView = x > 0 && y > 0 && x < svg.clientWidth && y < svg.clientHeight;
      if (isInView && transform.k >= READABLE_SCALE) return;
      state.isMoved = true;
      center(...middle, Math.max(1, transform.k));
    },
  };
}
