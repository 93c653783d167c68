/** The resource requests and limits that follow from the `scale` results. */
import { must } from "@bulrush/base";
import { isScalar, parseDocument } from "yaml";
import { table } from "./markdown.ts";
import { formatNumber, type Results, type SizeResults } from "./results.ts";

/** A memory request is this multiple of the peak RSS. */
const MEMORY_HEADROOM = 1.25;
/** The main heap may use half of the limit, and Node.js grants it at least 256 MiB. */
const LIMIT_HEADROOM = 2;
const MIN_LIMIT_MIB = 512;
const MEMORY_STEP_MIB = 32;
const CPU_STEP_MILLICORES = 50;

type Role = "typha" | "agent";

const count = ({ parameters }: SizeResults, name: string): string => formatNumber(Number(parameters[name]));

const roundUp = (value: number, step: number): number => Math.ceil(value / step) * step;

/** Returns the highest value of a metric in any mix, at the start or under churn. Throws if there is none. */
function highest(size: SizeResults, metric: string, nodes: "typical" | "any"): number {
  const rows = size.rows
    .filter((row) => row.metric === metric || row.metric === `${metric} at start`)
    .filter((row) => nodes === "any" || (row.case["node"] ?? "typical") === nodes);
  return Math.max(size.row(metric).value, ...rows.map(({ value }) => value));
}

const memoryMiB = (megabytes: number): number => roundUp((megabytes * 1e6) / 2 ** 20, MEMORY_STEP_MIB);

/** Returns a container's resource requests as Kubernetes quantities. The agent's are for a typical node. */
function requestsOf(size: SizeResults, role: Role): Readonly<Record<"cpu" | "memory", string>> {
  const nodes = role === "agent" ? "typical" : "any";
  return {
    cpu: `${roundUp(highest(size, `${role} CPU`, nodes) * 1000, CPU_STEP_MILLICORES)}m`,
    memory: `${memoryMiB(highest(size, `${role} peak RSS`, nodes) * MEMORY_HEADROOM)}Mi`,
  };
}

/** Returns a container's lowest safe memory limit. A DaemonSet has one limit, so the node that needs most sets it. */
export function minimumLimitMiB(size: SizeResults, role: Role): number {
  return Math.max(MIN_LIMIT_MIB, memoryMiB(highest(size, `${role} peak RSS`, "any") * LIMIT_HEADROOM));
}

export function sizingGuide({ sizes }: Results): string {
  const rows = sizes.flatMap((size) =>
    (["typha", "agent"] as const).map((role) => [
      `${count(size, "nodes")} nodes, ${count(size, "pods")} pods`,
      `\`${role}\``,
      ...Object.values(requestsOf(size, role)),
      `${minimumLimitMiB(size, role)}Mi`,
    ]),
  );
  const smallest = must(sizes[0], "a size");
  return [
    table(["Cluster, up to", "Component", "CPU request", "Memory request", "Lowest memory limit"], rows),
    "",
    `The chart's default requests are those of the smallest cluster. CPU is the mean use with ${count(smallest, "clients")} clients per replica and`,
    `${count(smallest, "eventsPerSecond")} pod changes per second. The memory request is ${MEMORY_HEADROOM} times the peak RSS, for the agent on a typical node.`,
    `The limit is ${LIMIT_HEADROOM} times the peak RSS on any kind of node, and at least ${MIN_LIMIT_MIB}Mi. All are rounded up.`,
  ].join("\n");
}

/** Returns the chart's values.yaml with the requests for the smallest size. The rest of the text is unchanged. */
export function withRequests(values: string, { sizes }: Results): string {
  let text = values;
  for (const role of ["typha", "agent"] as const)
    for (const [resource, quantity] of Object.entries(requestsOf(must(sizes[0], "a size"), role))) {
      const node = parseDocument(text).getIn([role, "resources", "requests", resource], true);
      const [start, end] = must((isScalar(node) && node.range) || undefined, `the ${role}'s ${resource} request`);
      text = `${text.slice(0, start)}${quantity}${text.slice(end)}`;
    }
  return text;
}
