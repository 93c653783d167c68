/** `npm run setup:cluster`: installs the real cluster's tools and prints their directories in PATH format. */
import { delimiter } from "node:path";
import { installClusterTools } from "./tools.ts";

process.stdout.write(`${(await installClusterTools()).join(delimiter)}\n`);
