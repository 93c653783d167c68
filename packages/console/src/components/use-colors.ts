import { useEffect, useState } from "preact/hooks";

const NAMES = ["text", "dim", "line", "panel", "link", "good", "warn", "bad"] as const;
const SERIES_COUNT = 8;

/** The name of a color variable in console.css. */
export type ColorName = (typeof NAMES)[number] | `series-${number}`;
export type Colors = (name: ColorName) => string;

/** Returns the color of the series at `index`. The colors repeat. */
export function seriesColor(index: number): ColorName {
  return `series-${index % SERIES_COUNT}`;
}

/** Returns the current theme's colors as `rgb()` values, for canvases, which cannot use CSS variables. */
export function useColors(): Colors {
  const [colors, setColors] = useState(readColors);
  useEffect(() => {
    const update = (): void => setColors(readColors);
    const scheme = matchMedia("(prefers-color-scheme: dark)");
    const observer = new MutationObserver(update);
    scheme.addEventListener("change", update);
    observer.observe(document.documentElement, { attributeFilter: ["data-theme"] });
    update();
    return () => {
      scheme.removeEventListener("change", update);
      observer.disconnect();
    };
  }, []);
  return colors;
}

function readColors(): Colors {
  // A variable's own computed value is the unresolved light-dark() call, so apply it to an element.
  const probe = document.body.appendChild(document.createElement("span"));
  const values = new Map<ColorName, string>();
  for (const name of [...NAMES, ...Array.from({ length: SERIES_COUNT }, (_, i) => seriesColor(i))]) {
    probe.style.color = `var(--${name})`;
    values.set(name, getComputedStyle(probe).color);
  }
  probe.remove();
  return (name) => values.get(name) ?? "gray";
}
