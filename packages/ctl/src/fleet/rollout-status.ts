import { formatList, pluralize, printable } from "@bulrush/base";
import { problemText, SHADOW_AGENT_INFO } from "@bulrush/proto";
import type { ClientView, NodesView } from "@bulrush/proto/admin";

/** Maximum number of names printed in a list, and of nodes whose problems are printed. */
const MAX_NAMES = 20;

/** The rollout progress of a set of manifests, as seen by one Typha. */
export interface TyphaState extends NodesView {
  readonly url: string;
  /** Paths of the keys whose values in Typha's cache do not match the manifests. */
  readonly differing: readonly string[];
  /**
   * The sequence number that this Typha's agents must apply to complete the rollout. Valid only if `differing` is
   * empty.
   */
  readonly sequence: number;
  readonly agents: readonly ClientView[];
}

export interface RolloutStatus {
  /** One printable line for each reason that the rollout is not complete. */
  readonly blockers: readonly string[];
  /** Printable lines about what could not be checked. They do not block the rollout. */
  readonly warnings: readonly string[];
  /** Success message, such as "2 nodes; 14 pods protected". Valid only if `blockers` is empty. */
  readonly summary: string;
}

/**
 * Combines the rollout state of all Typhas.
 *
 * @param nodeFilter If not empty, restricts the result to these nodes.
 * @param policies The manifests' policies, as formatted by `objectName`. Other policies that have failed closed do not
 * block the rollout, because one tenant could then block every pipeline.
 */
export function rolloutStatus(
  typhas: readonly TyphaState[],
  nodeFilter: readonly string[],
  policies: ReadonlySet<string>,
): RolloutStatus {
  const isIncluded = ({ hostname, info }: ClientView): boolean =>
    info !== SHADOW_AGENT_INFO && (nodeFilter.length === 0 || nodeFilter.includes(hostname));
  const agents = typhas.flatMap((typha) => typha.agents.filter(isIncluded));
  const podsByNode = new Map(agents.map(({ hostname, protection }) => [hostname, protection?.workloads ?? 0]));
  const blockers = [
    ...problemLines(agents),
    ...rejectionLines(agents, policies),
    ...typhas.flatMap((typha) => lagLines({ ...typha, agents: typha.agents.filter(isIncluded) })),
  ];
  const expected = new Set(nodeFilter.length > 0 ? nodeFilter : typhas.flatMap(({ nodes }) => nodes ?? []));
  const shadows = new Set(
    typhas.flatMap((typha) =>
      typha.agents.filter(({ info }) => info === SHADOW_AGENT_INFO).map(({ hostname }) => hostname),
    ),
  );
  const unenforced = [...expected].filter((name) => !podsByNode.has(name));
  const shadowed = unenforced.filter((name) => shadows.has(name));
  const absent = unenforced.filter((name) => !shadows.has(name));
  if (shadowed.length > 0)
    blockers.push(`The agent on ${formatNames(shadowed)} is in shadow mode and enforces nothing`);
  if (absent.length > 0)
    blockers.push(
      `No agent is connected from ${formatNames(absent)}. Check that the agent is running there. If you set --admin, set it for every Typha replica.`,
    );
  else if (agents.length === 0 && shadowed.length === 0)
    blockers.push(shadows.size > 0 ? "Only agents in shadow mode are connected" : "No agent is connected");
  const pods = [...podsByNode.values()].reduce((sum, count) => sum + count, 0);
  const unlisted = agents.flatMap(({ hostname, nodeReport }) => (nodeReport?.omitted ? hostname : []));
  const warnings =
    policies.size === 0 || unlisted.length === 0
      ? []
      : [`Too many policies have failed closed on ${formatNames(unlisted)} to check them all. See the agent's log.`];
  return { blockers, warnings, summary: `${pluralize(podsByNode.size, "node")}; ${pluralize(pods, "pod")} protected` };
}

function lagLines({ url, differing, nodes, sequence, agents }: TyphaState): string[] {
  if (differing.length > 0) return [`${url} does not have ${formatNames(differing)}`];
  if (nodes === null) return [`${url} is not in sync with the datastore`];
  const late = agents.filter(({ appliedSequence }) => (appliedSequence ?? -1) < sequence);
  return late.length === 0 ? [] : [`Not yet applied on ${formatNames(late.map(({ hostname }) => hostname))}`];
}

function problemLines(agents: readonly ClientView[]): string[] {
  const affected = agents.flatMap(({ hostname, protection }) =>
    protection?.problems.length ? [{ hostname, ...protection }] : [],
  );
  const lines = affected.slice(0, MAX_NAMES).flatMap(({ hostname, problems, omitted }) => {
    const more =
      omitted === 0 ? [] : [`Run bulrushctl endpoints --node ${printable(hostname)} to see ${omitted} more.`];
    return [...problems.map(problemText), ...more].map((line) => `Node ${printable(hostname)}: ${line}`);
  });
  const rest = affected.slice(MAX_NAMES).map(({ hostname }) => hostname);
  return rest.length === 0 ? lines : [...lines, `There are also problems on ${formatNames(rest)}`];
}

function rejectionLines(agents: readonly ClientView[], policies: ReadonlySet<string>): string[] {
  const rejections = agents
    .flatMap(({ hostname, nodeReport }) => nodeReport?.rejected.map((each) => ({ hostname, ...each })) ?? [])
    .filter(({ policy }) => policies.has(policy));
  return [...Map.groupBy(rejections, ({ policy }) => policy)].map(([policy, group]) => {
    const nodes = formatNames(group.map(({ hostname }) => hostname));
    return `${printable(policy)} has failed closed on ${nodes}: ${printable(group[0]?.reason ?? "")}`;
  });
}

function formatNames(names: readonly string[]): string {
  return formatList(
    names.map((name) => printable(name)),
    MAX_NAMES,
  );
}
