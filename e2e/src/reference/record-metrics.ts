/**
 * Preloaded into a program to append each metric that it registers to the file METRICS_RECORD, as a line of JSON.
 * A scrape would not show the labels of a metric that has no samples yet.
 */
import { appendFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { REPOSITORY } from "../harness/paths.ts";

const loadAsService = createRequire(join(REPOSITORY, "packages/lib/runtime/package.json"));
const { prototype } = loadAsService("prom-client").Registry;
const register = prototype.registerMetric;
prototype.registerMetric = function (this: unknown, metric: object): void {
  register.call(this, metric);
  // A metric registers itself before its constructor has set its type.
  queueMicrotask(() => {
    const line = JSON.stringify(metric, ["name", "type", "help", "labelNames"]);
    appendFileSync(must(process.env["METRICS_RECORD"], "METRICS_RECORD"), `${line}\n`);
  });
};
