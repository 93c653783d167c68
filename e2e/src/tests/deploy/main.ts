/** `npm run generate:manifests`: copies the version into the chart, and writes `deploy/manifests` from it. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { programVersion } from "@bulrush/base/version";
import { plainManifests } from "@bulrush/testkit/tools/plain-manifests";
import { CHART } from "./chart.ts";

const metadata = join(CHART, "Chart.yaml");
writeFileSync(
  metadata,
  readFileSync(metadata, "utf8").replace(/^(version|appVersion): .*/gm, `$1: ${programVersion()}`),
);
for (const [path, text] of await plainManifests()) {
  writeFileSync(path, text);
  process.stdout.write(`Wrote ${path}\n`);
}
