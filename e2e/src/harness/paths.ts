import { join } from "node:path";
import { REPOSITORY } from "@bulrush/testkit/tools/paths";

export { REPOSITORY };

/** The generated CustomResourceDefinitions, with one subdirectory per API group. */
export const CRDS: string = join(REPOSITORY, "deploy/crds");

/** Entry point of `bulrushctl`. */
export const CTL: string = join(REPOSITORY, "packages/addons/ctl/bin/bulrushctl.ts");
