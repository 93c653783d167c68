/** The status of single policies, by the rules that `assessFleet` applies to the manifests of `wait`. */
import { formatList, getOrInsert, pluralize, truncate } from "@bulrush/base";
import { describeRollback, formatTimestamp } from "@bulrush/model";
import { isPausedAgent } from "./agent-connections.ts";
import { ANY_NAMESPACE, hasApplied, namespaceOfPolicy, unlistedNamespaces } from "./rollout-problems.ts";
import type { PolicyVersion, Rollout } from "@bulrush/proto/admin";

type Agent = Rollout["agents"][number];

export interface PolicyStatus {
  readonly reason: "Enforced" | "Pending" | "Paused" | "Rejected" | "FailedClosed" | "NotConfirmed" | "Unknown";
  /** One line that names nodes, and no object but the policy's own. */
  readonly message: string;
  /** The Unix time at which an unconfirmed change is reverted, if that is in the future. */
  readonly deadlineMs?: number;
}

/** An agent's report that a policy has failed closed. */
interface Failure {
  readonly agent: Agent;
  /** The index of the replica to which the agent is connected. */
  readonly replica: number;
  readonly reason: string;
}

/** The most nodes that a message names in one list. */
const MAX_NODES = 3;

/**
 * One observation of all replicas. Going through every agent for every policy would be slow, so policies that the same
 * agents have applied share one result.
 */
export class RolloutAssessment {
  /** The policies that some node reports as failed closed, by `objectName`. */
  readonly failures: ReadonlyMap<string, readonly Failure[]>;
  /** The namespaces about whose policies nothing can be said. */
  readonly unknownNamespaces: ReadonlySet<string>;
  /** The nodes on which enforcement is paused. */
  readonly paused: readonly string[];
  /** True if some pods run on nodes that are not meant to have an agent. */
  readonly hasExcludedPods: boolean;
  readonly #replicas: readonly (Rollout | undefined)[];
  readonly #nodes: readonly string[] | undefined;
  /** The distinct sequence numbers that each replica's agents have applied. */
  readonly #applied: readonly (readonly number[])[];
  /** The results of `#countNodes`, by `#progressKey`. */
  readonly #progress = new Map<string, PolicyStatus>();

  /** @param replicas Undefined for a replica that does not respond. */
  constructor(replicas: readonly (Rollout | undefined)[]) {
    const agents = replicas.flatMap((each, replica) => each?.agents.map((agent) => ({ agent, replica })) ?? []);
    const failures = agents.flatMap(({ agent, replica }) => {
      const rejected = agent.nodeReport?.rejected ?? [];
      return rejected.map((rejection) => ({ agent, replica, ...rejection }));
    });
    const unlisted = agents.flatMap(({ agent }) => unlistedNamespaces(agent.nodeReport));
    this.paused = agents.flatMap(({ agent }) => (isPausedAgent(agent) ? agent.hostname : []));
    const connected = new Set(agents.map(({ agent }) => agent.hostname));
    this.hasExcludedPods = replicas.some((each) => each?.excludedNodes?.some((node) => !connected.has(node)));
    this.#replicas = replicas;
    this.#nodes = replicas.find((each) => each?.nodes)?.nodes;
    this.#applied = replicas.map((each) => [...new Set(each?.agents.map((agent) => agent.appliedSequence ?? -1))]);
    this.failures = Map.groupBy(failures, ({ policy }) => policy);
    this.unknownNamespaces = new Set(this.#nodes ? unlisted : [ANY_NAMESPACE]);
  }

  /**
   * Assesses one version of a policy at Unix time `nowMs`. It is enforced if every expected node has an agent, and every
   * connected agent has acknowledged the version and could not have left a failure of it out of its report.
   *
   * @param name The `objectName` by which agents know the policy.
   * @param versions The version as each replica has it, or undefined if the replica has another one or none.
   */
  statusOf(name: string, versions: readonly (PolicyVersion | undefined)[], nowMs: number): PolicyStatus {
    const status = this.#enforcement(name, versions);
    const rollback = versions.find((version) => version !== undefined)?.rollback;
    if (rollback === undefined) return status;
    const { deadlineMs, hasPrevious } = rollback;
    if (nowMs >= deadlineMs)
      return { reason: "NotConfirmed", message: `The policy ${describeRollback(deadlineMs, hasPrevious, nowMs)}` };
    const message = `${status.message}; reverts at ${formatTimestamp(deadlineMs)} unless confirmed`;
    return { ...status, message, deadlineMs };
  }

  #enforcement(name: string, versions: readonly (PolicyVersion | undefined)[]): PolicyStatus {
    const problem = versions.find((version) => version?.problem)?.problem;
    if (problem !== undefined) return { reason: "Rejected", message: `Rejected: ${bounded(problem)}` };
    if (this.#nodes === undefined) return { reason: "Unknown", message: "Unknown: Typha cannot be reached" };
    if (this.paused.length > 0)
      return { reason: "Paused", message: `Not enforced on ${nodeList(this.paused)}: enforcement is paused` };
    const sequences = versions.map((version) => version?.sequence ?? Number.POSITIVE_INFINITY);
    // The report of an agent that is behind describes an older version.
    const failed = this.failures.get(name)?.filter(({ agent, replica }) => hasApplied(agent, sequences[replica] ?? 0));
    if (failed?.[0] !== undefined) {
      const nodes = nodeList(failed.map(({ agent }) => agent.hostname));
      const cause = withoutOtherNamespaces(failed[0].reason, namespaceOfPolicy(name));
      return { reason: "FailedClosed", message: `Failed closed on ${nodes}: ${bounded(cause)}` };
    }
    if (this.unknownNamespaces.has(ANY_NAMESPACE) || this.unknownNamespaces.has(namespaceOfPolicy(name)))
      return {
        reason: "Unknown",
        message: "Unknown: too many policies have failed closed on a node to check them all",
      };
    const expected = this.#nodes;
    return getOrInsert(this.#progress, this.#progressKey(sequences), () => this.#countNodes(expected, sequences));
  }

  /** Returns a key that is equal for versions that the same agents have applied: the version's rank on each replica. */
  #progressKey(sequences: readonly number[]): string {
    const ranks = sequences.map((sequence, replica) => {
      const earlier = this.#applied[replica]?.filter((applied) => applied < sequence);
      return earlier?.length;
    });
    return ranks.join();
  }

  #countNodes(expected: readonly string[], sequences: readonly number[]): PolicyStatus {
    const connected = new Set<string>();
    const lagging = new Set<string>();
    for (const [i, sequence] of sequences.entries())
      for (const agent of this.#replicas[i]?.agents ?? []) {
        connected.add(agent.hostname);
        if (!hasApplied(agent, sequence)) lagging.add(agent.hostname);
      }
    const absent = expected.filter((node) => !connected.has(node));
    const done = connected.size - lagging.size;
    const total = connected.size + absent.length;
    const absence = this.#replicas.includes(undefined)
      ? "unknown while a Typha replica is unreachable"
      : "not connected";
    const parts = [`Enforced on ${done} of ${pluralize(total, "node")}`];
    if (lagging.size > 0) parts.push(`lagging: ${nodeList(lagging)}`);
    if (absent.length > 0) parts.push(`${absence}: ${nodeList(absent)}`);
    // Without their names, so that nodes which come and go cause no writes.
    if (this.hasExcludedPods) parts.push("not on the nodes that are excluded from the agents");
    return { reason: done === total && total > 0 ? "Enforced" : "Pending", message: parts.join("; ") };
  }
}

/**
 * Hides other namespaces from the readers of a namespaced policy. Agents write for operators, and name the namespace or
 * the `namespace/name` of a peer that caused a failure.
 */
function withoutOtherNamespaces(text: string, own: string): string {
  const mention = /(?<=\bnamespace )[a-z0-9-]+|\b[a-z0-9-]+\/[a-z0-9.-]+/g;
  return text.replaceAll(mention, (found) => (own === "" || found.split("/")[0] === own ? found : "(hidden)"));
}

function nodeList(nodes: Iterable<string>): string {
  return bounded(formatList([...new Set(nodes)].sort(), MAX_NODES));
}

/** Limits untrusted text to printable ASCII, so that two such parts fit in the 1,024 bytes of an Event's message. */
function bounded(text: string): string {
  return truncate(text, 400).replaceAll(/[^ -~]/g, "?");
}
