/** Decides which of the inputs that are not evaluated can affect traffic, and describes them. */
import { parseCidr } from "@bulrush/ip";
import { isObject, type JsonObject, objectName } from "@bulrush/model";
import { pathsNamedBy } from "./deployers.ts";
import { objectAt, stringAt } from "./object-at.ts";
import { POLICY_TEXT } from "./parse.ts";
import {
  type ForeignObject,
  formatNames,
  type PolicyInputs,
  type Skip,
  SKIP_REASONS,
  type SkippedInput,
  type SkipReason,
} from "./repository.ts";
import { digestOf, documentsOf } from "./tree.ts";

/** The kinds that create no pod and change no label, address or policy, by API group. "*" stands for every kind. */
const HARMLESS_KINDS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    "": "ConfigMap Secret PersistentVolume PersistentVolumeClaim LimitRange ResourceQuota PodTemplate Event",
    "admissionregistration.k8s.io":
      "ValidatingWebhookConfiguration ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding",
    "apiextensions.k8s.io": "*",
    "apiregistration.k8s.io": "*",
    "argoproj.io": "AppProject",
    autoscaling: "*",
    "autoscaling.k8s.io": "*",
    "backstage.io": "*",
    "bitnami.com": "SealedSecret",
    "cert-manager.io": "*",
    "coordination.k8s.io": "*",
    "external-secrets.io": "*",
    "externaldns.k8s.io": "*",
    "flowcontrol.apiserver.k8s.io": "*",
    "gateway.networking.k8s.io": "HTTPRoute GRPCRoute TLSRoute TCPRoute UDPRoute ReferenceGrant BackendTLSPolicy",
    "grafana.integreatly.org": "GrafanaDashboard GrafanaDatasource GrafanaFolder",
    "image.toolkit.fluxcd.io": "*",
    "keda.sh": "ScaledObject TriggerAuthentication",
    "monitoring.coreos.com": "ServiceMonitor PodMonitor PrometheusRule Probe ScrapeConfig AlertmanagerConfig",
    "networking.k8s.io": "Ingress IngressClass",
    "notification.toolkit.fluxcd.io": "*",
    policy: "*",
    "rbac.authorization.k8s.io": "*",
    "route.openshift.io": "*",
    "scheduling.k8s.io": "*",
    "snapshot.storage.k8s.io": "*",
    "storage.k8s.io": "*",
  }),
);

/** Matches the kinds with which other projects allow or deny traffic. */
const POLICY_KIND = /NetworkPolicy$|^(?:AuthorizationPolicy|PeerAuthentication|EgressFirewall|SecurityGroupPolicy)$/;

/** Matches the names that charts give to the values of their policies. */
export const POLICY_NAME: RegExp = /network.?polic|netpol/i;
/** The fields of a deployer that discovery evaluates. A declaration replaces them. */
const PLACEMENT_FIELD = /^(?:targetNamespace|substitute)$/;
/** The fields of a deployer that do not change the policies that it deploys. */
const HARMLESS_FIELD =
  /^(?:(?:retryI|i)nterval|timeout|wait|dependsOn|healthCheck(?:Expr)?s|prune|force|images|replicas|version|install|upgrade|values(?:Object)?|parameters|syncPolicy|ignoreDifferences|project|info|metadata)$/;

/** Returns whether a text may define a policy. An escape sequence or a tag can spell a kind. */
export function holdsPolicy(text: string): boolean {
  return POLICY_TEXT.test(text) || /\\(?:x|u00|U0{6})[4-7]|!!binary/.test(text);
}

/** Returns the documents of a template that may define a policy, each with the actions just before its separator. */
export function policyDocuments(text: string): readonly string[] {
  if (!holdsPolicy(text)) return [];
  return text
    .replace(/^((?:\{\{.*\n){1,9})---/gm, "---\n$1")
    .split(/^---/m)
    .filter(holdsPolicy);
}

/** Returns the Helm values that templates name, as dotted paths. Those of a policy's own labels have no effect. */
export function valuesReadBy(templates: readonly string[]): readonly string[] {
  const text = templates.join("\n").replace(/^ {2}(?:labels|annotations):.*\n(?: {4}.*\n)*/gm, "");
  return [...new Set(text.match(/(?<=\.Values\.)[\w.]*\w/g))];
}

interface ValuesQuery extends Pick<PolicyInputs, "values"> {
  /** Set if the values may be those of another chart than the one whose policy reads such a path. */
  readonly isChartUnknown?: boolean;
}

/** Returns those of the dotted paths that are set in Helm values, with their contents. */
export function valuesAt(values: unknown, { values: paths, isChartUnknown }: ValuesQuery): readonly unknown[] {
  return paths.flatMap((path) => {
    const found = path.split(".").reduce<unknown>((parent, field) => objectAt(parent)[field], values);
    if (found === undefined) return [];
    return { [path]: isChartUnknown && isObject(found) ? withoutStrings(found) : found };
  });
}

/**
 * Blanks the strings of a section of values, except in lists and for addresses. Unrelated charts share section names
 * such as `server`, and most edits below them are new versions.
 */
function withoutStrings(value: unknown): unknown {
  if (typeof value === "string") return parseCidr(value) ? value : "";
  return isObject(value) ? Object.entries(value).map(([name, it]) => [name, withoutStrings(it)]) : value;
}

/** Returns the parts of Helm values, patches or a custom resource that define or configure a policy. */
export function policyValues(value: unknown, inputs: ValuesQuery): readonly unknown[] {
  if (Array.isArray(value)) return value.flatMap((item) => policyValues(item, inputs));
  // Values and manifests are often embedded as text. In values, only the settings of policies count.
  if (typeof value === "string") {
    if (holdsPolicy(value)) return [value];
    if (!/network.?polic\w*["']?:\s/i.test(value)) return [];
    const documents = documentsOf(value);
    return documents.length > 0 ? policyValues(documents, inputs) : [value];
  }
  if (!isObject(value)) return [];
  const parameter = "value" in value ? (stringAt(value, "name") ?? "") : "";
  const kind = stringAt(value, "target", "kind") ?? stringAt(value, "kind") ?? "";
  if (POLICY_KIND.test(kind) || POLICY_NAME.test(parameter) || inputs.values.includes(parameter)) return [value];
  return [
    ...valuesAt(value, inputs),
    ...Object.entries(value).flatMap(([name, it]) =>
      POLICY_NAME.test(name) ? { [name]: it } : policyValues(it, inputs),
    ),
  ];
}

function groupOf(object: JsonObject): string {
  return stringAt(object, "apiVersion")?.match(/^(.*)\//)?.[1] ?? "";
}

/** Formats an object as `Kind namespace/name`. */
export function formatObject(object: JsonObject): string {
  const name = stringAt(object, "metadata", "name") ?? "";
  const namespace = stringAt(object, "metadata", "namespace");
  return objectName({ kind: String(object["kind"]), name, ...(namespace && { namespace }) });
}

/** Returns why an object may affect traffic, or undefined if it cannot. */
export function reasonOf({ value, reason }: ForeignObject): SkipReason | undefined {
  if (reason !== undefined) return reason;
  const kind = String(value["kind"]);
  const harmlessKinds = HARMLESS_KINDS.get(groupOf(value))?.split(" ") ?? [];
  if (harmlessKinds.includes("*") || harmlessKinds.includes(kind)) return undefined;
  // The configuration files of many tools have a kind, but no metadata.
  if (!isObject(value["metadata"])) return undefined;
  return POLICY_KIND.test(kind) ? "policy" : "object";
}

/** Describes an object that is not evaluated. Returns nothing if it cannot affect traffic. */
export function skipObject(object: ForeignObject, inputs: PolicyInputs): readonly Skip[] {
  const { value, file: path, variables } = object;
  // Kustomize appends a hash to the name of a ConfigMap that it generates.
  const id = formatObject(value).replace(/-[2-9bcdfghkmt]{10}$/, "");
  const isSource = /^(?:ConfigMap|(?:External|Sealed)?Secret) /.test(id);
  const isUsed = isSource && inputs.references.includes(id.replace(/.*[ /]/, ""));
  const reason = isUsed ? "values" : reasonOf(object);
  if (reason === undefined) return [];
  const digest = digestOf(id, variables ?? JSON.stringify(value, (_, child: unknown) => withSortedKeys(child)));
  const policy = (): readonly unknown[] => {
    const hasEncryptedSpec = reason === "encrypted" && !isSource && value["spec"];
    if (variables || reason === "policy" || hasEncryptedSpec) return [digest];
    const deploysPolicies = pathsNamedBy(value).some((directory) => inputs.hasPolicies(directory));
    const settings = deploysPolicies ? [deployerSettings(value, inputs)] : [];
    const data = Object.entries({ ...objectAt(value, "data"), ...objectAt(value, "stringData") });
    const used = data.filter(([name]) => isUsed && inputs.variables.has(name));
    return [...settings, ...used, ...policyValues({ ...value, metadata: undefined }, inputs)];
  };
  return [{ id, path, object: formatObject(value), reason, digest, policy }];
}

/** Returns the JSON of those fields of a deployer that can change its policies and are not evaluated. */
function deployerSettings(deployer: JsonObject, { isDeclared }: PolicyInputs): string {
  return JSON.stringify(deployer["spec"], (field, value: unknown) => {
    if (HARMLESS_FIELD.test(field)) return undefined;
    if (PLACEMENT_FIELD.test(field) && !isDeclared) return undefined;
    // The version of a remote chart does not change the policies that another source of the Application has.
    const isRemoteChart = stringAt(value, "chart") && stringAt(value, "repoURL");
    return isRemoteChart ? undefined : withSortedKeys(value);
  });
}

function withSortedKeys(value: unknown): unknown {
  if (!isObject(value)) return value;
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(entries);
}

/** Returns one note for each reason. */
export function skipNotes(skipped: readonly SkippedInput[]): readonly string[] {
  const byReason = Map.groupBy(skipped, ({ reason }) => reason);
  return Object.entries(SKIP_REASONS).flatMap(([reason, [what, advice]]) => {
    const names = byReason.get(reason as SkipReason)?.map(({ object, path }) => object ?? path);
    return names === undefined || advice === undefined
      ? []
      : `Skipped ${what}: ${formatNames(names.sort())}. ${advice}`;
  });
}
