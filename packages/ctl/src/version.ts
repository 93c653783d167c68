import { createRequire } from "node:module";

/** The version of bulrushctl. package.json is one level above this file, in the sources and in the bundles. */
export const VERSION: string = (createRequire(import.meta.url)("../package.json") as { version: string }).version;
