/** Checks of the stored resources. They report the problems and warnings of `validate` that concern a migration. */
import { docsLink } from "@bulrush/base/docs";
import { formatProblem, type Problem, problemOf, resourceIdOf } from "@bulrush/convert";
import { withStoredTypes } from "@bulrush/datastore";
import { applyDefaults, CALICO_V3, errorAt, isObject, type Resource, sameValue } from "@bulrush/model";
import { compatibilityWarnings } from "@bulrush/analysis/lint";
import { fail, type PreflightFinding, orPass, warn } from "./finding.ts";
import type { ContainerEnv, PolicyInput } from "./read-cluster.ts";
import { sourcesWhere } from "./settings.ts";

const HTTP = "ignored-http-match";

/** Remedies by problem code. A validation error without a code means that the object is invalid. */
const REMEDIES: Readonly<Record<string, string>> = {
  [HTTP]: "Enforce the conditions in a proxy or service mesh, and restrict the rule by source and port",
  "peer-omits-network-set":
    "Add the set's CIDRs as a networks peer (egress), or match the set in a Calico policy (ingress)",
  "reserved-label": "Remove the label, and select the object by another label",
  "address-request-denied": "Label the Namespace if its users may choose pod addresses",
  "over-budget": `Make the object smaller, or raise the budget; see ${docsLink("reference/budgets.md")}`,
  "stored-without-types": "Set spec.types explicitly",
};

function describe({ source, ...problem }: Problem): string {
  return formatProblem(source?.file ? { ...problem, source } : problem);
}

function warningsOf(input: PolicyInput): Problem[] {
  return [...compatibilityWarnings(input)].map(({ entry, ...warning }) =>
    problemOf(resourceIdOf(entry.resource), { ...warning, severity: "warning" }, entry.source),
  );
}

/** Felix enforces `http` only through its policy-sync socket, so the rules fail the check only if that is enabled. */
export function checkHttpRules(input: PolicyInput, envs: readonly ContainerEnv[]): readonly PreflightFinding[] {
  const isEnforced = sourcesWhere(input, envs, (settings) => Boolean(settings["PolicySyncPathPrefix"])).length > 0;
  const findings = warningsOf(input)
    .filter(({ code }) => code === HTTP)
    .map((problem) => (isEnforced ? fail : warn)(describe(problem), REMEDIES[HTTP] ?? ""));
  return orPass(findings, "No rule has HTTP conditions");
}

/** Reports every object that Bulrush would enforce differently from Felix. */
export function checkVerdicts(input: PolicyInput): readonly PreflightFinding[] {
  const problems = [
    ...input.problems.filter(({ severity, kind }) => severity === "error" && kind !== "FelixConfiguration"),
    ...(input.stored ?? []).flatMap(typesProblems),
    ...warningsOf(input).filter(({ code }) => code !== HTTP),
  ];
  const findings = problems.map((problem) => {
    const { severity, enforceable, kind = "", code = "" } = problem;
    const isBlocking = severity === "error" && !enforceable && !/^(Staged|BGP)/.test(kind);
    return (isBlocking ? fail : warn)(describe(problem), REMEDIES[code] ?? invalidRemedy(problem));
  });
  return orPass(findings, `No known difference from Felix affects the ${input.resources.length} resources`);
}

function invalidRemedy({ enforceable }: Problem): string {
  return enforceable
    ? "Correct the object: Bulrush enforces it as written, whereas Felix may ignore it"
    : "Correct or delete the object: Bulrush fails closed, whereas Felix ignores it or its invalid parts";
}

/** Only an object of the projectcalico.org/v3 CRDs can still lack `types` after it has been read. */
function typesProblems(resource: Resource): Problem[] {
  const typesOf = ({ spec }: Resource): unknown => (isObject(spec) ? spec["types"] : undefined);
  if (resource.apiVersion !== CALICO_V3) return [];
  if (sameValue(typesOf(applyDefaults(withStoredTypes(resource))), typesOf(applyDefaults(resource)))) return [];
  const message = "Felix applies this policy in both directions, but Bulrush infers the directions from its rules";
  return [problemOf(resourceIdOf(resource), { ...errorAt(["spec", "types"], message), code: "stored-without-types" })];
}

/** Uses calico-node's backend if it is known, and otherwise the resources that imply BGP. */
export function checkBgp({ resources }: PolicyInput, envs: readonly ContainerEnv[]): readonly PreflightFinding[] {
  const usesBgp = ({ kind, spec }: Resource): boolean =>
    kind === "BGPPeer" ||
    kind === "BGPConfiguration" ||
    (kind === "IPPool" && isObject(spec) && (spec["vxlanMode"] ?? "Never") === "Never");
  const runsBird = ({ values }: ContainerEnv): boolean =>
    !/^(none|vxlan)$/i.test(values["CALICO_NETWORKING_BACKEND"] ?? "");
  const resource = resources.find((entry) => usesBgp(entry.resource))?.resource;
  const implied = resource ? [`${resource.kind} ${resource.metadata.name} implies BGP`] : [];
  const evidence = envs.length > 0 ? envs.filter(runsBird).map(({ owner }) => `${owner} runs BIRD`) : implied;
  const findings = evidence.map((text) =>
    warn(
      `${text}, and confd cannot connect to Bulrush's Typha`,
      "Keep calico-node, and either keep Calico's Typha for confd or remove the Typha settings so that confd watches the API server",
    ),
  );
  return orPass(findings, envs.length > 0 ? "calico-node does not run BIRD" : "No resource implies BGP");
}
