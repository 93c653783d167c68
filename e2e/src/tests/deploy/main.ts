/** `npm run generate:manifests`: writes `deploy/manifests` from the chart. */
import { writeFileSync } from "node:fs";
import { plainManifests } from "./plain-manifests.ts";

for (const [path, text] of await plainManifests()) {
  writeFileSync(path, text);
  process.stdout.write(`Wrote ${path}\n`);
}
