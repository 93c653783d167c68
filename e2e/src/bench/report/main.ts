/** `npm run generate:performance`: writes the tables that follow from the stored results. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { REPOSITORY } from "../../harness/paths.ts";
import { performanceFiles } from "./files.ts";

for (const [path, text] of performanceFiles()) {
  writeFileSync(join(REPOSITORY, path), text);
  process.stdout.write(`Wrote ${path}\n`);
}
