import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { launchPage } from "./browser.ts";
import { startConsoleFixture } from "./fixture.ts";

const HELP = `Usage: node --conditions=bulrush-source e2e/src/tests/console/main.ts [--clients N] DIRECTORY

Save screenshots of every console page to DIRECTORY, in light and dark themes and in wide and narrow viewports.
The console shows the demo cluster with N clients (default 5).
`;

const PAGES = ["clients", "limit", "streams", "policies", "explain?from=shop%2Fweb&to=shop%2Fdb&protocol=tcp&port=80"];
const SIZES = { wide: [1280, 900], narrow: [400, 800] } as const;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { clients: { type: "string", default: "5" }, help: { type: "boolean", short: "h", default: false } },
});
const [directory] = positionals;
if (values.help || directory === undefined) {
  process.stdout.write(HELP);
} else {
  mkdirSync(directory, { recursive: true });
  const fixture = await startConsoleFixture(Number(values.clients));
  const page = await launchPage();
  try {
    for (const route of PAGES)
      for (const scheme of ["light", "dark"] as const)
        for (const [size, [width, height]] of Object.entries(SIZES)) {
          await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value: scheme }]);
          await page.setViewport({ width, height });
          await page.goto("about:blank");
          await page.goto(`${fixture.url}#/${route}`);
          await page.waitForFunction(
            "document.querySelector('main h1') && !document.body.innerText.includes('Loading')",
          );
          if (route.startsWith("clients"))
            await page.waitForFunction(
              `document.querySelector('.figures dd')?.innerText === (${Number(values.clients)}).toLocaleString("en-US")`,
            );
          if (route === "policies") await page.waitForSelector(".policies");
          if (route.startsWith("explain")) await page.waitForSelector(".steps");
          const name = `${route.replace(/\?.*/, "")}-${scheme}-${size}.png`;
          await page.screenshot({ path: join(directory, name) });
          process.stdout.write(`${join(directory, name)}\n`);
        }
  } finally {
    await page.browser().close();
    await fixture.stop();
  }
}
