import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { launchPage } from "./browser.ts";
import { startConsoleFixture } from "./fixture.ts";

const HELP = `Usage: node --conditions=bulrush-source e2e/src/tests/console/main.ts [--nodes N] [--typhas N] DIRECTORY

Save screenshots of every console page to DIRECTORY, in light and dark themes and in wide and narrow viewports.
The console shows the demo cluster with N nodes (default 2) and N Typhas (default 2). With more than two nodes, the
cluster also has 300 namespaces. The README's screenshot is readme.png.
`;

const DENIED_EDGE = new URLSearchParams({ namespace: "shop", edge: "denied workload:web workload:db" });
/** The route of each screenshot, and a selector that matches once the page has loaded. */
const PAGES = {
  map: ["map", ".map-canvas canvas"],
  "map-namespace": [`map?${DENIED_EDGE.toString()}`, ".map:has(canvas) aside .small .tag"],
  policies: ["policies", ".policies"],
  explain: ["explain?from=shop%2Fweb&to=shop%2Fdb&protocol=tcp&port=80", ".steps"],
  clients: ["clients", "tbody tr"],
  limit: ["limit", "canvas[width]"],
  streams: ["streams", "tbody tr"],
  overview: ["overview", "canvas[width]"],
} as const;
const WIDTHS = { wide: 1280, narrow: 390 } as const;
const MAX_HEIGHT = 1600;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    nodes: { type: "string", default: "2" },
    typhas: { type: "string", default: "2" },
    help: { type: "boolean", short: "h", default: false },
  },
});
const [directory] = positionals;
if (values.help || directory === undefined) {
  process.stdout.write(HELP);
} else {
  mkdirSync(directory, { recursive: true });
  const fixture = await startConsoleFixture({ nodes: Number(values.nodes), typhas: Number(values.typhas) });
  // Each change gives the latency chart a sample.
  const changes = setInterval(() => {
    const metadata = { name: "changing", labels: { time: String(Date.now()) } };
    fixture.write("changing", [{ apiVersion: "v1", kind: "Namespace", metadata }]);
  }, 5000);
  const page = await launchPage();
  const save = async (name: string, width: number, height: number): Promise<void> => {
    await page.evaluate("scrollTo(0, 0)");
    await page.screenshot({
      path: join(directory, name),
      clip: { x: 0, y: 0, width, height },
      captureBeyondViewport: false,
    });
    process.stdout.write(`${join(directory, name)}\n`);
  };
  try {
    for (const [name, [route, selector]] of Object.entries(PAGES))
      for (const [size, width] of Object.entries(WIDTHS)) {
        await page.setViewport({ width, height: MAX_HEIGHT });
        // Change only the fragment, so that the snapshot is loaded once.
        await page.goto(`${fixture.urls[0]}#/${name === "streams" ? "limit" : "streams"}`);
        await page.goto(`${fixture.urls[0]}#/${route}`);
        await page.waitForSelector(selector);
        await page.waitForFunction("!document.body.innerText.includes('Loading')");
        for (const scheme of ["dark", "light"]) {
          await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value: scheme }]);
          // Canvases are redrawn a few frames after the theme changes.
          for (let frame = 0; frame < 5; frame++) await page.evaluate("new Promise(requestAnimationFrame)");
          const height = Number(await page.evaluate("document.body.scrollHeight"));
          await save(`${name}-${scheme}-${size}.png`, width, Math.min(MAX_HEIGHT, height));
        }
        if (name === "map-namespace" && size === "wide") await save("readme.png", width, 820);
      }
  } finally {
    clearInterval(changes);
    await page.browser().close();
    await fixture.stop();
  }
}
