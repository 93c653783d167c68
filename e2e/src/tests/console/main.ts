import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { RecordedFlow } from "@bulrush/proto/flows";
import { launchPage } from "./browser.ts";
import { startConsoleFixture } from "./fixture.ts";
import { appTraffic, meshTraffic, registryTraffic, scanTraffic, shopTraffic, storeTraffic } from "./traffic.ts";

const HELP = `Usage: node --conditions=bulrush-source e2e/src/tests/console/main.ts [--nodes N] [--typhas N] DIRECTORY [PAGE...]

Save screenshots of the named console pages, or of all, to DIRECTORY: light and dark, wide and narrow.
The console shows the demo cluster with N nodes (default 2) and N Typhas (default 2). With more than two nodes, the
cluster also has 300 namespaces. The README's screenshot comes from incident.full.test.ts.
`;

const inTeams = (app: number, part: string): string => `team-${app}/${part}`;
/** The route of each screenshot, a selector that matches once the page has loaded, and the flows unless the shop's. */
const PAGES: Readonly<Record<string, readonly [string, string, RecordedFlow[]?]>> = {
  map: ["map", ".edge", storeTraffic()],
  "map-selected": [
    "map?namespace=store&selected=store/store-checkout+store/store-shipping",
    ".rule",
    storeTraffic("store-"),
  ],
  "map-200": ["map", ".edge", meshTraffic()],
  "map-cluster": ["map?namespace=*", ".edge", appTraffic(20, inTeams)],
  "map-scan": ["map?namespace=harbor", ".edge", [...registryTraffic(), ...scanTraffic()]],
  "map-unused": ["map?namespace=shop&unused=1", ".edge.unused"],
  flows: ["flows", "tbody", registryTraffic()],
  "flow-details": ["flows?verdict=denied", "tbody", registryTraffic()],
  node: ["node?name=elm", "tbody"],
  policies: ["policies", ".policies"],
  explain: ["explain?from=shop%2Fweb&to=shop%2Fdb&protocol=tcp&port=80", ".steps"],
  fleet: ["fleet", "canvas[width]"],
};
const WIDTHS = { wide: 1440, narrow: 390 } as const;
const MAX_HEIGHT = 2400;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    nodes: { type: "string", default: "2" },
    typhas: { type: "string", default: "2" },
    help: { type: "boolean", short: "h", default: false },
  },
});
const [directory, ...names] = positionals;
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
    for (const [name, [route, selector, flows = shopTraffic()]] of Object.entries(PAGES))
      for (const [size, width] of Object.entries(WIDTHS)) {
        if (names.length > 0 && !names.includes(name)) continue;
        fixture.record(flows);
        const hasDialog = name === "flow-details";
        const isWindow = hasDialog || name.startsWith("map");
        await page.setViewport({ width, height: isWindow ? 900 : MAX_HEIGHT });
        // Change only the fragment, so that the snapshot is loaded once.
        await page.goto(`${fixture.urls[0]}#/${name === "explain" ? "flows" : "explain"}`);
        await page.goto(`${fixture.urls[0]}#/${route}`);
        await page.waitForSelector(selector);
        await page.waitForFunction("!document.body.innerText.includes('Loading')");
        if (hasDialog) await page.click("tbody button");
        for (const scheme of ["dark", "light"]) {
          await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value: scheme }]);
          // Canvases are redrawn a few frames after the theme changes.
          for (let frame = 0; frame < 5; frame++) await page.evaluate("new Promise(requestAnimationFrame)");
          const height = isWindow ? 900 : Number(await page.evaluate("document.body.scrollHeight"));
          await save(`${name}-${scheme}-${size}.png`, width, Math.min(MAX_HEIGHT, height));
        }
      }
  } finally {
    clearInterval(changes);
    await page.browser().close();
    await fixture.stop();
  }
}
