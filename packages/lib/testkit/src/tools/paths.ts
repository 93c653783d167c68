import { join } from "node:path";

/** Root of this checkout. */
export const REPOSITORY: string = join(import.meta.dirname, "../../../../..");

export const DEPLOY: string = join(REPOSITORY, "deploy");
export const CHART: string = join(DEPLOY, "helm", "bulrush");
