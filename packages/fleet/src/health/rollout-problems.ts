/** The problems that keep stored objects from being in effect on every node. */
import { formatList } from "@bulrush/base";
import { BUILT_IN_TIERS, describeChanges, objectName } from "@bulrush/model";
import { NODE_REPORT_LIMITS, type NodeReport } from "@bulrush/proto";
import type { ClientView, FleetProblem, PeerState } from "@bulrush/proto/admin";
import type { HealthScope, Replica } from "./fleet-facts.ts";
import { error, warning } from "./fleet-problem.ts";
import { LAG_REMEDY } from "./problem-text.ts";

/** Nodes or objects named in one problem's message. The rest are only counted. */
const MAX_NAMES = 20;
/** Stands for every namespace in the result of {@link unlistedNamespaces}. */
export const ANY_NAMESPACE = "*";

/** Returns whether an agent has acknowledged a sequence number of the replica that serves it. */
export function hasApplied({ appliedSequence }: Pick<ClientView, "appliedSequence">, sequence: number): boolean {
  return (appliedSequence ?? -1) >= sequence;
}

/** Returns the namespace in a policy's `objectName`, or "" if the policy is cluster-scoped. */
export function namespaceOfPolicy(policy: string): string {
  return /^\S+ (.*)\//.exec(policy)?.[1] ?? "";
}

/** Returns the namespaces that may have a policy that failed closed on a node and did not fit in its report. */
export function unlistedNamespaces(report: Pick<NodeReport, "rejected" | "omitted"> | undefined): string[] {
  if (!report?.omitted) return [];
  // A report names one policy of every affected namespace before a second one of any.
  const listed = new Set(report.rejected.map(({ policy }) => namespaceOfPolicy(policy)));
  return listed.size >= NODE_REPORT_LIMITS.rejected ? [ANY_NAMESPACE] : [...listed];
}

/**
 * @problem ClusterInformationMissing The datastore has no ClusterInformation, so agents apply no changes. Remedy: Run
 * `bulrushctl initialize`.
 * @problem TierMissing A tier is built in or has policies, but does not exist. Its policies are evaluated last. Remedy:
 * Create the tier, or move its policies. `bulrushctl initialize` creates the built-in tiers.
 */
export function missingObjects(states: readonly PeerState[], scope: HealthScope): FleetProblem[] {
  const reported = states.flatMap((state) => state.missingObjects ?? []);
  const distinct = new Map(reported.map((object) => [objectName(object), object]));
  const initialize = "Run bulrushctl initialize to create it";
  return Array.from(distinct, ([subject, { kind, name, policies }]) => {
    if (kind === "ClusterInformation") {
      const message = `${subject} does not exist, so agents apply no changes and new pods may have no network`;
      return error("ClusterInformationMissing", subject, message, initialize);
    }
    const remedy = Object.hasOwn(BUILT_IN_TIERS, name)
      ? initialize
      : `Create the tier, or move its policies. To find them, run kubectl get gnp,cnetpol -A --field-selector spec.tier=${name}`;
    if (policies === 0) return warning("TierMissing", subject, `The built-in ${subject} does not exist`, remedy);
    const members = policies === 1 ? "its policy is" : `its ${policies} policies are`;
    const message = `${subject} does not exist, so ${members} evaluated last, after the Allow rules of other tiers`;
    return withinScope(error("TierMissing", subject, message, remedy), scope);
  });
}

/** Turns the problem of an object outside the scope into a warning. Otherwise one tenant could block every pipeline. */
export function withinScope(problem: FleetProblem, { manifests, isInstallation }: HealthScope): FleetProblem {
  if (manifests === undefined && !isInstallation) return problem;
  const own = ["PolicyFailedClosed", "ChangeExpired"].includes(problem.kind) ? manifests?.policies : manifests?.objects;
  return own?.has(problem.subject) ? problem : { ...problem, severity: "warning" };
}

/**
 * Reports the nodes that could not list all policies that failed closed. It is an error if `policies` may be among
 * those.
 *
 * @problem PoliciesUnlisted More policies have failed closed on a node than its report can list. Remedy: Find them in
 * the agent's log, and correct them.
 */
export function unlistedPolicies(agents: readonly ClientView[], policies: ReadonlySet<string>): FleetProblem[] {
  const own = new Set([...policies].map(namespaceOfPolicy));
  return agents.flatMap(({ hostname, nodeReport }) => {
    if (own.size === 0 || !nodeReport?.omitted) return [];
    const mayBeOwn = unlistedNamespaces(nodeReport).some((name) => name === ANY_NAMESPACE || own.has(name));
    const message = `Too many policies have failed closed on ${hostname} to check them all`;
    const remedy = "Read the agent's log, and correct them";
    return (mayBeOwn ? error : warning)("PoliciesUnlisted", hostname, message, remedy);
  });
}

/**
 * Reports what keeps the manifests from being in effect on a replica's agents.
 *
 * @problem TyphaNotQueried Some agents use a replica that `bulrushctl wait` could not query. Remedy: Use a
 * kubeconfig, or set `--admin` for every replica.
 * @problem ManifestsNotStored A replica does not have the manifests. Remedy: Check that these versions were applied to
 * this cluster. Create the tier, if the message names one.
 * @problem ManifestsNotApplied Some agents have not applied the manifests yet. Remedy: Check their logs and CPU usage.
 */
export function rolloutProblems(
  { name, value, compared }: Replica,
  counts: (client: ClientView) => boolean,
): FleetProblem[] {
  const agents = value?.clients.filter(counts) ?? [];
  const names = (list: readonly ClientView[]): string =>
    formatList(
      list.map(({ hostname }) => hostname),
      MAX_NAMES,
    );
  if (compared === undefined) {
    const message = `Cannot check the agents of ${names(agents)}: Typha ${name} serves them and could not be queried`;
    const remedy = "Use a kubeconfig, or set --admin for each replica";
    return agents.length === 0 ? [] : [error("TyphaNotQueried", name, message, remedy)];
  }
  if (compared.lacking.length > 0) {
    const message = `Typha ${name} does not have the manifests' version of ${formatList(compared.lacking, MAX_NAMES)}`;
    return [error("ManifestsNotStored", name, message, "Check that these versions were applied to this cluster")];
  }
  const late = agents.filter((agent) => !hasApplied(agent, compared.sequence));
  const message = `Not yet applied on ${names(late)}, served by Typha ${name}`;
  return late.length === 0 ? [] : [error("ManifestsNotApplied", name, message, LAG_REMEDY)];
}

/**
 * Returns a warning for each change that is pending at `nowMs` (Unix time), and an error for each policy whose change
 * has expired.
 *
 * @problem ChangePending A change will revert at its deadline. Remedy: If it works, run `bulrushctl confirm`.
 * @problem ChangeExpired Agents have reverted a change, but the datastore still has it. Remedy: Run `bulrushctl
 * rollback`. If a manager runs, read its log.
 */
export function unconfirmedChanges(unconfirmed: PeerState["unconfirmed"], nowMs: number): FleetProblem[] {
  const policies = new Map(unconfirmed.map((each) => [each.policy, each])).values();
  const { pending = [], expired = [] } = Object.groupBy(policies, (it) =>
    nowMs < it.deadlineMs ? "pending" : "expired",
  );
  const remedy = "The datastore still has the change. Run bulrushctl rollback. If a manager runs, read its log";
  return [
    ...describeChanges(pending, nowMs).map(({ subject, message }) =>
      warning("ChangePending", subject, message, "Check that the change works, then run bulrushctl confirm"),
    ),
    // An error's subject decides whose rollout it fails.
    ...expired
      .flatMap((each) => describeChanges([each], nowMs))
      .map(({ subject, message }) => error("ChangeExpired", subject, message, remedy)),
  ];
}

/**
 * @problem ObjectRejected A stored object is invalid or over its namespace's budget. Remedy: Correct or delete it, or
 * make room. See docs/reference/budgets.md.
 * @problem ObjectWarning A stored object has a problem, but is not rejected. Remedy: Correct or delete it.
 * @problem PolicyFailedClosed A node does not enforce a policy as written, usually because of a limit. Remedy: Narrow
 * the namespace's selectors, or combine policies that select the same pods. See docs/design/fail-closed.md.
 */
export function objectProblems(states: readonly PeerState[], agents: readonly ClientView[]): FleetProblem[] {
  // Every replica reports the same objects.
  const reported = states.flatMap(({ objects }) => objects);
  const distinct = new Map(reported.map((object) => [`${object.isRejected} ${object.subject}`, object]));
  const problems: FleetProblem[] = [];
  for (const { subject, message, isRejected } of distinct.values()) {
    const remedy = "Correct or delete the object; bulrushctl validate checks a manifest before it is applied";
    if (isRejected) problems.push(error("ObjectRejected", subject, message, remedy));
    else problems.push(warning("ObjectWarning", subject, message, remedy));
  }

  const failures = agents.flatMap(
    ({ hostname, nodeReport }) => nodeReport?.rejected.map((each) => ({ hostname, ...each })) ?? [],
  );
  const byPolicy = Map.groupBy(failures, ({ policy }) => policy);
  for (const [policy, [first, ...others]] of byPolicy) {
    const more = others.length > 0 ? ` and ${others.length} more` : "";
    const message = `${policy} failed closed on node ${first?.hostname}${more}: ${first?.reason}`;
    const remedy = "Simplify or correct the policy; it is not enforced as written until then";
    problems.push(error("PolicyFailedClosed", policy, message, remedy));
  }
  return problems;
}
