import { join } from "node:path";

/** Root of this checkout. */
export const REPOSITORY: string = join(import.meta.dirname, "..", "..", "..");

/** The generated CustomResourceDefinitions, with one subdirectory per API group. */
export const CRDS: string = join(REPOSITORY, "deploy/crds");

/** Entry point of `bulrushctl`. */
export const CTL: string = join(REPOSITORY, "packages/addons/ctl/bin/bulrushctl.ts");
