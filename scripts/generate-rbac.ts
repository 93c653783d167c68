/** Writes Typha's ClusterRole into the chart. Run `npm run generate:manifests` afterward. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { TYPHA_ROLE_FILE, typhaRole } from "./typha-role.ts";

writeFileSync(join(import.meta.dirname, "..", TYPHA_ROLE_FILE), typhaRole());
process.stdout.write(`${TYPHA_ROLE_FILE}\n`);
