import type { CalcMessage } from "@bulrush/calc";
import { type Problem, problemOf, resourceIdOf } from "@bulrush/convert";
import { overBudgetPolicies } from "@bulrush/dataplane";
import { formatKey, isPendingEndpoint, lookupKind, type Policy, type Update } from "@bulrush/model";
import { createSyncedGraph } from "./graph.ts";
import { agentConfigFor } from "./graph-config.ts";
import type { ManifestInput } from "./manifests.ts";

/** A node without endpoints or settings of its own. */
const EMPTY_NODE = "bulrushctl.invalid";

type Settings = ReadonlyMap<string, string>;
type Subject = { readonly kind: string; readonly namespace: string; readonly name: string };
type Rejection = Subject & { readonly reason: string };

const idOf = ({ kind, namespace, name }: Subject): string => `${kind}/${namespace}/${name}`;

/**
 * Predicts the policies that agents would reject because of the `NamespaceMax*` settings, which come from `env` and the
 * manifests. A certain rejection is an error. One that depends on where pods are scheduled is a warning.
 */
export function nodeLimitProblems(
  { resources, updates }: ManifestInput,
  env: Readonly<Record<string, string | undefined>>,
): Problem[] {
  const settings = new Map<string, string>();
  for (const [name, text] of Object.entries(env))
    if (name.startsWith("FELIX_NAMESPACEMAX") && text) settings.set(name.slice("FELIX_".length), text);

  const issues = new Map<string, Pick<Problem, "severity" | "message">>();
  const report = (severity: Problem["severity"], where: string, rejections: readonly Rejection[]): void => {
    for (const rejection of rejections)
      issues.set(idOf(rejection), { severity, message: `Fails closed on ${where}: ${rejection.reason}` });
  };
  const activated = updates.map(activate);
  const possible = rejectionsOn(EMPTY_NODE, activated, settings);
  report("warning", "a node where all policies of its namespace apply", possible);
  if (possible.length > 0) report("error", "every node where it applies", rejectionsBySelector(activated, settings));
  for (const node of nodesAtRisk(updates, possible, settings))
    report("error", `node ${node}`, rejectionsOn(node, updates, settings));

  return resources.flatMap(({ resource, source }) => {
    const subject = resourceIdOf(resource);
    const issue = issues.get(
      idOf({ ...subject, kind: lookupKind(resource.apiVersion, resource.kind)?.listedAs ?? "" }),
    );
    return issue ? [problemOf(subject, { ...issue, path: [], code: "node-limit" }, source)] : [];
  });
}

function rejectionsOn(node: string, updates: readonly Update[], settings: Settings): Rejection[] {
  const { values, graph } = agentConfigFor(updates, node, settings);
  const policies: Extract<CalcMessage, { msg: "ActivePolicyUpdate" }>[] = [];
  const sink = (message: CalcMessage): void => {
    if (message.msg === "ActivePolicyUpdate") policies.push(message);
  };
  const rejections = createSyncedGraph(updates, node, sink, graph).rejections();
  return [...rejections, ...overBudgetPolicies(policies, values.NamespaceMaxRulesetCost)];
}

/** Makes a namespaced policy active without a local endpoint. */
function activate(update: Update): Update {
  if (update.key.type !== "Policy" || update.key.namespace === "") return update;
  return { ...update, value: { ...(update.value as Policy), performance_hints: ["AssumeNeededOnEveryNode"] } };
}

/**
 * Returns the policies that exceed a per-node limit wherever their pods are scheduled. Policies with the same selector
 * are always active on the same nodes, so each such group is checked against the namespace limits separately.
 */
function rejectionsBySelector(updates: readonly Update[], settings: Settings): Rejection[] {
  const groups = new Map<string | undefined, number>();
  const separated = updates.flatMap((update) => {
    // Leave out endpoints and network sets, so that they are not matched again for every group of policies.
    if (update.key.type === "WorkloadEndpoint" || update.key.type === "NetworkSet") return [];
    if (update.key.type !== "Policy" || update.key.namespace === "") return [update];
    const { selector } = update.value as Policy;
    if (!groups.has(selector)) groups.set(selector, groups.size);
    const key = { ...update.key, namespace: `${update.key.namespace}.${groups.get(selector)}` };
    return [{ ...update, key, path: formatKey(key) }];
  });
  return rejectionsOn(EMPTY_NODE, separated, settings).map((rejection) => {
    const namespace = rejection.namespace.replace(/\.\d+$/, "");
    return { ...rejection, namespace, reason: rejection.reason.replace(rejection.namespace, namespace) };
  });
}

/** Returns the node with the most pods of each namespace that could exceed a limit. */
function nodesAtRisk(updates: readonly Update[], possible: readonly Rejection[], settings: Settings): Set<string> {
  const maxBindings = agentConfigFor(updates, EMPTY_NODE, settings).values.NamespaceMaxPolicyBindings;
  const flagged = new Set(possible.map(({ namespace }) => namespace));
  const keys = updates.filter((update) => !isPendingEndpoint(update)).map(({ key }) => key);
  const policies = Map.groupBy(
    keys.filter((key) => key.type === "Policy"),
    ({ namespace }) => namespace,
  );
  const pods = keys.filter((key) => key.type === "WorkloadEndpoint");
  const nodes = new Set<string>();
  for (const [namespace = "", members] of Map.groupBy(pods, ({ workload }) => workload.split("/")[0])) {
    const byNode = [...Map.groupBy(members, ({ hostname }) => hostname)];
    const [node, local] = byNode.reduce((a, b) => (b[1].length > a[1].length ? b : a));
    if (flagged.has(namespace) || local.length * (policies.get(namespace)?.length ?? 0) > maxBindings) nodes.add(node);
  }
  return nodes;
}
