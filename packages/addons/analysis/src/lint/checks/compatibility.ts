import { isReservedLabel, type ManifestResource, namespaceSelectorText } from "@bulrush/convert";
import {
  type ClusterNetworkPolicySpec,
  isBlocking,
  isObject,
  type LabelSelector,
  NAME_LABEL,
  NAMESPACE_LABEL,
  type Resource,
  SERVICE_ACCOUNT_LABEL,
  validateResource,
} from "@bulrush/model";
import { parseSelector } from "@bulrush/selector";
import type { LintContext } from "../context.ts";
import { DIRECTIONS, listInField } from "../policy-view.ts";
import type { Warning } from "../warning.ts";

type Namespaces = ReadonlyMap<string, Resource>;

/**
 * Warns about objects that Bulrush treats differently from Calico: the rows of "Policy differences" in
 * docs/reference/calico-compatibility.md that are not validation errors. `preflight` also calls this, so it accepts
 * invalid resources.
 */
export function* compatibilityWarnings({ resources }: Pick<LintContext, "resources">): Iterable<Warning> {
  const ofKind = (kind: string): Resource[] => resources.map(({ resource }) => resource).filter((r) => r.kind === kind);
  const namespaces = new Map(ofKind("Namespace").map((resource) => [resource.metadata.name, resource]));
  const sets = Map.groupBy(ofKind("NetworkSet"), ({ metadata }) => metadata.namespace ?? "");
  for (const entry of resources) {
    yield* httpWarnings(entry);
    yield* reservedLabelWarnings(entry);
    if (entry.resource.kind === "ClusterNetworkPolicy") yield* peerWarnings(entry, sets, namespaces);
    if (entry.resource.kind === "Pod") yield* addressRequestWarnings(entry, namespaces);
  }
}

/** Covers policies, staged policies and profiles. Only ingress rules may have `http`. */
function* httpWarnings(entry: ManifestResource): Iterable<Warning> {
  for (const [index, rule] of listInField(entry.resource.spec, "ingress").entries()) {
    const http: unknown = isObject(rule) ? rule["http"] : undefined;
    if (!isObject(http) || !Object.values(http).some((values) => Array.isArray(values) && values.length > 0)) continue;
    const message =
      "HTTP conditions are ignored, so the rule allows all traffic that its other fields match, whatever the method or path";
    yield { code: "ignored-http-match", entry, path: ["spec", "ingress", index, "http"], message };
  }
}

/** Returns whether Felix keeps a reserved label. On workloads, it removes or overwrites nearly all of them. */
function felixKeeps({ kind, spec }: Resource, label: string): boolean {
  if (kind === "WorkloadEndpoint")
    return label === SERVICE_ACCOUNT_LABEL && isObject(spec) && !spec["serviceAccountName"];
  return kind === "HostEndpoint" || kind === "GlobalNetworkSet" || (kind === "NetworkSet" && label !== NAMESPACE_LABEL);
}

function* reservedLabelWarnings(entry: ManifestResource): Iterable<Warning> {
  for (const label of Object.keys(entry.resource.metadata.labels ?? {})) {
    if (!isReservedLabel(label) || !felixKeeps(entry.resource, label)) continue;
    const message = "This reserved label is ignored, but selectors match it in Felix";
    yield { code: "reserved-label", entry, path: ["metadata", "labels", label], message };
  }
}

function* peerWarnings(
  entry: ManifestResource,
  sets: ReadonlyMap<string, readonly Resource[]>,
  namespaces: Namespaces,
): Iterable<Warning> {
  if (sets.size === 0 || validateResource(entry.resource).some(isBlocking)) return;
  const spec = entry.resource.spec as ClusterNetworkPolicySpec;
  const peersByRule = { ingress: spec.ingress?.map(({ from }) => from), egress: spec.egress?.map(({ to }) => to) };
  for (const direction of DIRECTIONS) {
    for (const [rule, peers] of peersByRule[direction]?.entries() ?? []) {
      for (const [index, { namespaces: selector }] of peers.entries()) {
        if (!selector) continue;
        const omitted = [...sets].flatMap(([name, members]) =>
          maySelect(selector, name, namespaces.get(name)) ? members : [],
        );
        if (omitted[0] === undefined) continue;
        const { namespace, name } = omitted[0].metadata;
        const others = omitted.length > 1 ? ` and ${omitted.length - 1} more` : "";
        const message = `This peer matches only pods, but in Felix it also matches NetworkSet ${namespace}/${name}${others}`;
        const path = ["spec", direction, rule, direction === "ingress" ? "from" : "to", index, "namespaces"];
        yield { code: "peer-omits-network-set", entry, path, message };
      }
    }
  }
}

/** Returns whether a selector can match a namespace. Without its manifest, only conditions on its name are known. */
function maySelect(selector: LabelSelector, name: string, namespace: Resource | undefined): boolean {
  const labels = new Map(Object.entries(namespace?.metadata.labels ?? {}));
  labels.set("kubernetes.io/metadata.name", name).set(NAME_LABEL, name);
  const isKnown = (key: string): boolean => namespace !== undefined || labels.has(key);
  const text = namespaceSelectorText({
    matchLabels: Object.fromEntries(Object.entries(selector.matchLabels ?? {}).filter(([key]) => isKnown(key))),
    matchExpressions: (selector.matchExpressions ?? []).filter(({ key }) => isKnown(key)),
  });
  return parseSelector(text).evaluate(labels);
}

/** The annotations and the Namespace label of the chart's admission policy `bulrush-pod-addresses`. */
const ADDRESS_REQUESTS = ["floatingIPs", "allowedSourcePrefixes", "ipAddrsNoIpam"].map(
  (name) => `cni.projectcalico.org/${name}`,
);
const ADDRESS_REQUESTS_LABEL = "bulrush.io/address-requests";

function* addressRequestWarnings(entry: ManifestResource, namespaces: Namespaces): Iterable<Warning> {
  const { namespace: name = "", annotations = {} } = entry.resource.metadata;
  const namespace = namespaces.get(name);
  if (namespace === undefined || namespace.metadata.labels?.[ADDRESS_REQUESTS_LABEL] === "allowed") return;
  for (const key of ADDRESS_REQUESTS.filter((request) => Object.hasOwn(annotations, request))) {
    const message = `The chart's admission policy rejects new pods with this annotation, because Namespace "${name}" lacks the label ${ADDRESS_REQUESTS_LABEL}=allowed`;
    yield { code: "address-request-denied", entry, path: ["metadata", "annotations", key], message };
  }
}
