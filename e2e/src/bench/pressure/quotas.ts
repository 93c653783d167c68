import { readFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { parse } from "yaml";
import { REPOSITORY } from "../../harness/paths.ts";

/** The quota, in millicores, under which a program may be slow but must still work. */
export const STARVED = 50;

interface SizeStep {
  readonly nodes: number;
  readonly typha: readonly [cpu: string, memory: string];
  readonly agent: readonly [cpu: string, memory: string];
}

/** Returns the CPU request, in millicores, that the chart gives a program in a cluster. */
export function cpuRequest(program: "agent" | "typha", nodes: number): number {
  const template = readFileSync(join(REPOSITORY, "deploy/helm/bulrush/templates/_resources.tpl"), "utf8");
  const table = /define "bulrush\.sizes" -}}(.*?){{/s.exec(template)?.[1];
  const steps = parse(must(table, "the chart's table of sizes")) as SizeStep[];
  const step = steps.find((each) => nodes <= each.nodes);
  return Number.parseInt(must(step, `a size for ${nodes} nodes`)[program][0], 10);
}
