import { printable } from "@bulrush/base";
import { problemText } from "@bulrush/proto";
import type { ClientView, NodesView } from "@bulrush/proto/admin";

/** The most names in one list, and the most nodes whose problems are printed. */
const MAX_NAMES = 20;

/** What one Typha knows about the rollout of some manifests. */
export interface TyphaState extends NodesView {
  readonly url: string;
  /** Paths of the keys that do not match the manifests. */
  readonly differing: readonly string[];
  /** The sequence that its agents must have applied. Meaningless while keys differ. */
  readonly sequence: number;
  readonly agents: readonly ClientView[];
}

export interface RolloutStatus {
  /** One printable line for each reason to keep waiting. */
  readonly obstacles: readonly string[];
  /** For example "2 nodes; 14 pods protected". Holds only if there are no obstacles. */
  readonly summary: string;
}

/** Combines the states of all Typhas. If `only` is not empty, other nodes are ignored. */
export function rolloutStatus(typhas: readonly TyphaState[], only: readonly string[]): RolloutStatus {
  const counts = ({ hostname }: ClientView): boolean => only.length === 0 || only.includes(hostname);
  const agents = typhas.flatMap((typha) => typha.agents.filter(counts));
  const podsByNode = new Map(agents.map(({ hostname, protection }) => [hostname, protection?.workloads ?? 0]));
  const obstacles = [
    ...problemLines(agents),
    ...typhas.flatMap((typha) => lagLines({ ...typha, agents: typha.agents.filter(counts) })),
  ];
  const expected = new Set(only.length > 0 ? only : typhas.flatMap(({ nodes }) => nodes ?? []));
  const absent = [...expected].filter((name) => !podsByNode.has(name));
  if (absent.length > 0)
    obstacles.push(
      `No agent is connected from ${listOf(absent)}. Check that the agent is running there, and pass --admin for every Typha replica.`,
    );
  else if (agents.length === 0) obstacles.push("No agent is connected");
  const pods = [...podsByNode.values()].reduce((sum, count) => sum + count, 0);
  return { obstacles, summary: `${counted(podsByNode.size, "node")}; ${counted(pods, "pod")} protected` };
}

function lagLines({ url, differing, nodes, sequence, agents }: TyphaState): string[] {
  if (differing.length > 0) return [`${url} does not have ${listOf(differing)}`];
  if (nodes === null) return [`${url} is not in sync with the datastore`];
  const late = agents.filter(({ appliedSequence }) => (appliedSequence ?? -1) < sequence);
  return late.length === 0 ? [] : [`Not yet applied on ${listOf(late.map(({ hostname }) => hostname))}`];
}

function problemLines(agents: readonly ClientView[]): string[] {
  const affected = agents.flatMap(({ hostname, protection }) =>
    protection?.problems.length ? [{ hostname, ...protection }] : [],
  );
  const lines = affected.slice(0, MAX_NAMES).flatMap(({ hostname, problems, omitted }) => {
    const more = omitted === 0 ? [] : [`Run bulrushctl endpoints on the node to see ${omitted} more.`];
    return [...problems.map(problemText), ...more].map((line) => `Node ${printable(hostname)}: ${line}`);
  });
  const rest = affected.slice(MAX_NAMES).map(({ hostname }) => hostname);
  return rest.length === 0 ? lines : [...lines, `There are also problems on ${listOf(rest)}`];
}

function listOf(names: readonly string[]): string {
  const shown = names
    .slice(0, MAX_NAMES)
    .map((name) => printable(name))
    .join(", ");
  return names.length > MAX_NAMES ? `${shown} and ${names.length - MAX_NAMES} more` : shown;
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}
