import { join } from "node:path";
import { buildConsole } from "./build-console.ts";

/** Builds the web console and prints its output directory. Usage: npm run console [-- DIRECTORY] */
const directory = process.argv[2] ?? join(import.meta.dirname, "..", "dist", "site");
await buildConsole(directory);
process.stdout.write(`${directory}\n`);
