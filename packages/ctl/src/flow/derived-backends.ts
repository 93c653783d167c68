import { pushAll } from "@bulrush/base";
import {
  type EndpointSliceResource,
  formatKey,
  isObject,
  type Key,
  type PodResource,
  type Resource,
  SERVICE_NAME_LABEL,
  type ServiceResource,
  type Update,
} from "@bulrush/model";

/** EndpointSlices synthesized from Service selectors. */
export interface DerivedBackends {
  readonly updates: readonly Update[];
  /** The Services whose EndpointSlices were synthesized, as `namespace/name`. */
  readonly services: ReadonlySet<string>;
}

/**
 * Synthesizes EndpointSlices from the selected pods for Services that have none in the manifests, as Kubernetes would.
 * The slices only resolve flow destinations; they are not used for policy calculation.
 */
export function derivedBackends(resources: readonly Resource[]): DerivedBackends {
  const pods = resources.filter(({ apiVersion, kind }) => apiVersion === "v1" && kind === "Pod") as PodResource[];
  const servicesWithSlices = new Set(
    resources.flatMap(({ kind, metadata }) =>
      kind === "EndpointSlice" ? [`${namespaceOf(metadata)}/${metadata.labels?.[SERVICE_NAME_LABEL] ?? ""}`] : [],
    ),
  );
  const updates: Update[] = [];
  const services = new Set<string>();
  for (const service of resources.filter(({ kind }) => kind === "Service") as ServiceResource[]) {
    const name = `${namespaceOf(service.metadata)}/${service.metadata.name}`;
    const selector = Object.entries(service.spec?.selector ?? {});
    if (servicesWithSlices.has(name) || selector.length === 0) continue;
    const selectedPods = pods.filter(
      ({ metadata }) =>
        namespaceOf(metadata) === namespaceOf(service.metadata) &&
        selector.every(([label, value]) => metadata.labels?.[label] === value),
    );
    const slices = selectedPods.map((pod) => sliceOf(service, pod)).filter((slice) => slice !== undefined);
    if (slices.length === 0) continue;
    services.add(name);
    pushAll(updates, slices.map(updateOf));
  }
  return { updates, services };
}

/** Builds an EndpointSlice for a single pod, because a named port can have a different number on each pod. */
function sliceOf({ metadata, spec }: ServiceResource, pod: PodResource): EndpointSliceResource | undefined {
  const { phase, podIP, podIPs } = pod.status ?? {};
  const podAddresses = listOf(podIPs).flatMap(({ ip }) => ip ?? []);
  const addresses = podAddresses.length > 0 || podIP === undefined ? podAddresses : [podIP];
  if (addresses.length === 0 || phase === "Succeeded" || phase === "Failed") return undefined;
  const ports = listOf(spec?.ports).flatMap(({ name = "", port, protocol = "TCP", targetPort }) => {
    const number = typeof targetPort === "string" ? portNamed(pod, targetPort, protocol) : (targetPort ?? port);
    return number === undefined ? [] : [{ name, protocol, port: number }];
  });
  const namespace = namespaceOf(metadata);
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: {
      name: `${metadata.name}-${pod.metadata.name}`,
      namespace,
      labels: { [SERVICE_NAME_LABEL]: metadata.name },
    },
    endpoints: [{ addresses }],
    ports,
  };
}

function portNamed({ spec }: PodResource, portName: string, protocol: string): number | undefined {
  const ports = listOf(spec?.containers).flatMap((container) => listOf(container.ports));
  return ports.find((port) => port.name === portName && (port.protocol ?? "TCP") === protocol)?.containerPort;
}

/** Returns the objects in an array and ignores all other values, because manifests may be malformed. */
function listOf<T>(value: readonly T[] | undefined): readonly T[] {
  return Array.isArray(value) ? (value as readonly T[]).filter(isObject) : [];
}

function updateOf(slice: EndpointSliceResource): Update {
  const { name, namespace = "" } = slice.metadata;
  const key: Key = { type: "Resource", kind: "KubernetesEndpointSlice", namespace, name };
  return { key, path: formatKey(key), value: slice, revision: "", type: "new" };
}

function namespaceOf({ namespace = "default" }: Resource["metadata"]): string {
  return namespace;
}
