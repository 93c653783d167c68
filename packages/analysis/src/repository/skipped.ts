/** Decides which of the inputs that are not evaluated can affect traffic, and describes them. */
import { hash } from "node:crypto";
import { isObject, type JsonObject, objectName } from "@bulrush/model";
import { objectAt, stringAt } from "./object-at.ts";
import { formatNames, SKIP_REASONS, type SkippedInput, type SkipReason } from "./repository.ts";

/** An object that is not read as a resource. */
export interface ForeignObject {
  readonly value: JsonObject;
  /** The file as the user would type it. */
  readonly file: string;
  /** Set if the object is skipped whatever its kind is. */
  readonly reason?: SkipReason;
}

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

/** Matches the kinds with which other projects allow or deny traffic. It affects only the wording. */
const POLICY_KIND = /NetworkPolicy$|^(?:AuthorizationPolicy|PeerAuthentication|EgressFirewall|SecurityGroupPolicy)$/;

export function groupOf(object: JsonObject): string {
  return stringAt(object, "apiVersion")?.match(/^(.*)\//)?.[1] ?? "";
}

/** Formats an object as `Kind namespace/name`. */
export function nameOf(object: JsonObject): string {
  const [name = "", namespace] = ["name", "namespace"].map((field) => stringAt(object, "metadata", field));
  return objectName({ kind: String(object["kind"]), name, ...(namespace && { namespace }) });
}

/** Returns why an object may affect traffic, or undefined if it cannot. */
export function reasonOf({ value, reason }: ForeignObject): SkipReason | undefined {
  const kind = String(value["kind"]);
  const kinds = HARMLESS_KINDS.get(groupOf(value))?.split(" ") ?? [];
  // The configuration files of many tools have a kind, but no metadata.
  if (reason !== undefined || kinds.includes("*") || kinds.includes(kind) || !isObject(value["metadata"]))
    return reason;
  return POLICY_KIND.test(kind) ? "policy" : "object";
}

/** Describes a skipped object, which changes if its content or `extra` does. */
export function skipObject({ value, file }: ForeignObject, reason: SkipReason, extra = ""): SkippedInput {
  const sorted = (_: string, it: unknown): unknown =>
    isObject(it) ? Object.fromEntries(Object.entries(it).sort(([a], [b]) => (a < b ? -1 : 1))) : it;
  const object = nameOf(value);
  const digest = hash("sha256", JSON.stringify(value, sorted) + extra);
  return { id: object, path: file, object, reason, digest, uses: valueSourcesOf(value) };
}

/** Describes a ConfigMap, a Secret or an object that creates a Secret. Returns nothing for another object. */
export function skipValues(object: ForeignObject): readonly SkippedInput[] {
  const kind = /^(?:External|Sealed)?(ConfigMap|Secret)$/.exec(String(object.value["kind"]))?.[1];
  const name = stringAt(object.value, "spec", "target", "name") ?? stringAt(object.value, "metadata", "name");
  return kind === undefined ? [] : [{ ...skipObject(object, "values"), provides: `${kind}/${name}` }];
}

/** Returns `Kind/name` of each ConfigMap and Secret from which an object takes Helm values or variables. */
function valueSourcesOf(object: JsonObject): readonly string[] {
  return [objectAt(object, "spec")["valuesFrom"], objectAt(object, "spec", "postBuild")["substituteFrom"]]
    .flat()
    .flatMap((source) => (isObject(source) ? `${stringAt(source, "kind")}/${stringAt(source, "name")}` : []));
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
