import {
  type FieldPath,
  isClusterKind,
  isObject,
  isWithin,
  NAMESPACE_LABEL,
  ORCHESTRATOR_LABEL,
  type Resource,
  type WorkloadEndpoint,
} from "@bulrush/model";
import { labelMatcher } from "@bulrush/calc";
import type { ManifestResource } from "@bulrush/convert";
import type { LintContext } from "../context.ts";
import { peerSelectors } from "../peer-selectors.ts";
import { listInField, type PolicyView, type RuleView } from "../policy-view.ts";
import type { Warning } from "../warning.ts";

/** Warns about rules that use a Service's port instead of its targetPort. Policy is evaluated after Service DNAT. */
export function* servicePortWarnings({ policies, resources, stored }: LintContext): Iterable<Warning> {
  const pods = resources.filter(({ resource }) => resource.kind === "Pod" && resource.apiVersion === "v1").map(podOf);
  const services = resources.map(({ resource }) => resource);
  for (const { key, value } of stored) {
    if (key.type === "WorkloadEndpoint") pods.push(storedPod(value as WorkloadEndpoint));
    else if (key.type === "Resource") services.push(value as Resource);
  }
  const translations = Map.groupBy(
    services.flatMap((service) => translationsOf(service, pods)),
    ({ port }) => port,
  );
  if (translations.size === 0) return;
  const select = labelMatcher(pods.map(({ labels }) => labels));
  const peers = Map.groupBy(peerSelectors(policies), ({ policy }) => policy);
  for (const policy of policies) {
    for (const { direction, rules } of policy.directions) {
      for (const rule of rules) {
        for (const { path, port } of numericPorts(policy, rule)) {
          const candidates = translations.get(port);
          if (candidates === undefined) continue;
          const selectors =
            direction === "ingress"
              ? [policy.v1.selector]
              : (peers.get(policy) ?? []).flatMap((peer) =>
                  peer.direction === direction && isWithin(peer.path, rule.path) ? [peer.selector] : [],
                );
          const targets = new Set(selectors.flatMap((selector) => [...(select(selector) ?? [])]).map((i) => pods[i]));
          if ([...targets].some((pod) => pod?.ports.some((own) => own.port === port))) continue;
          const found = candidates.find((candidate) => candidate.pods.some((pod) => targets.has(pod)));
          if (found === undefined) continue;
          const message = `${port} is a port of the Service ${found.name}, whose pods listen on ${found.targetPort}; use the pod's port, because policy applies after DNAT`;
          yield { code: "service-port", entry: policy.entry, path, message };
        }
      }
    }
  }
}

/** A pod's labels and ports. Namespace and service account labels are omitted, so selectors on them are not checked. */
interface Pod {
  readonly namespace: string;
  readonly labels: ReadonlyMap<string, string>;
  readonly ports: readonly { readonly name: unknown; readonly port: unknown }[];
}

/** A Service port that maps to a different target port on its pods. */
interface Translation {
  readonly name: string;
  readonly port: number;
  readonly targetPort: number;
  readonly pods: readonly Pod[];
}

function podOf({ resource: { metadata, spec } }: ManifestResource): Pod {
  const { namespace = "default", labels = {} } = metadata;
  const ports = listInField(spec, "containers").flatMap((container) =>
    listInField(container, "ports").filter(isObject),
  );
  const all = { ...labels, [NAMESPACE_LABEL]: namespace, [ORCHESTRATOR_LABEL]: "k8s" };
  const numbered = ports.map(({ name, containerPort }) => ({ name, port: containerPort }));
  return { namespace, labels: new Map(Object.entries(all)), ports: numbered };
}

/** An endpoint has only the ports that have a name. */
function storedPod({ labels, ports = [] }: WorkloadEndpoint): Pod {
  return { namespace: labels.get(NAMESPACE_LABEL) ?? "", labels, ports };
}

function translationsOf(resource: Resource, pods: readonly Pod[]): readonly Translation[] {
  const { kind, metadata, spec } = resource;
  const selector = isObject(spec) ? spec["selector"] : undefined;
  if (kind !== "Service" || !isObject(selector) || Object.keys(selector).length === 0) return [];
  const { name, namespace = "default" } = metadata;
  const selectedPods = pods.filter(
    (pod) =>
      pod.namespace === namespace &&
      Object.entries(selector).every(([label, value]) => pod.labels.get(label) === value),
  );
  return listInField(spec, "ports").flatMap((item) => {
    const { port, targetPort } = isObject(item) ? item : {};
    const target =
      typeof targetPort === "string"
        ? selectedPods[0]?.ports.findLast((own) => own.name === targetPort)?.port
        : targetPort;
    if (typeof port !== "number" || typeof target !== "number" || target === port) return [];
    return [{ name: `${namespace}/${name}`, port, targetPort: target, pods: selectedPods }];
  });
}

/** Returns a rule's single numeric destination ports. Port ranges are assumed to be intentional and are skipped. */
function numericPorts(
  { key, isCalico }: PolicyView,
  { path, original }: RuleView,
): readonly { path: FieldPath; port: number }[] {
  if (isClusterKind(key.kind)) return [];
  const portsPath = isCalico ? [...path, "destination", "ports"] : [...path, "ports"];
  const ports = isCalico ? listInField(original["destination"], "ports") : listInField(original, "ports");
  return ports.flatMap((item, i) => {
    if (isCalico) return typeof item === "number" ? [{ path: [...portsPath, i], port: item }] : [];
    const { port, endPort } = isObject(item) ? item : {};
    return typeof port === "number" && endPort === undefined ? [{ path: [...portsPath, i, "port"], port }] : [];
  });
}
