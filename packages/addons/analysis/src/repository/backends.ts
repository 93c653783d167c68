/** Does the work of the EndpointSlice controller, so that flows and rules that name a Service find its pods. */
import { isFinishedPod } from "@bulrush/convert";
import {
  type EndpointSliceResource,
  formatKey,
  isBlocking,
  type PodResource,
  sameValue,
  serviceOfSlice,
  type ServiceResource,
  type Update,
  validateResource,
} from "@bulrush/model";
import { isAssumedSlice, type SelectablePod, selectedSlices, StoredServices } from "@bulrush/verdict";
import { objectAt } from "./object-at.ts";
import type { RepositoryResource } from "./repository.ts";

/** Adds assumed EndpointSlices for each Service that has a selector and no slices. Replaces earlier assumed slices. */
export function withAssumedBackends(all: readonly RepositoryResource[]): RepositoryResource[] {
  const resources = all.filter(({ resource, isAssumed }) => !isAssumed || resource.kind !== "EndpointSlice");
  const valid = (kind: string): RepositoryResource[] =>
    resources.filter(({ resource }) => resource.kind === kind && !validateResource(resource).some(isBlocking));
  const withSlices = new Set(valid("EndpointSlice").map(({ resource }) => serviceOfSlice(resource)));
  const services = valid("Service").filter(
    ({ resource: { metadata } }) => !withSlices.has(`${metadata.namespace}/${metadata.name}`),
  );
  if (services.length === 0) return resources;
  const pods = Map.groupBy(
    valid("Pod").flatMap(({ resource }) => selectablePod(resource as PodResource)),
    ({ namespace }) => namespace,
  );
  const slices = services.flatMap(({ resource, source }) => {
    const candidates = pods.get(resource.metadata.namespace ?? "") ?? [];
    const selected = selectedSlices(resource as ServiceResource, candidates);
    return selected.map((slice): RepositoryResource => ({ resource: slice, source, isAssumed: true }));
  });
  return [...resources, ...slices];
}

function selectablePod(pod: PodResource): SelectablePod[] {
  if (isFinishedPod(pod)) return [];
  const { metadata, spec, status } = pod;
  const { hostname } = objectAt(spec);
  const addresses = status?.podIPs?.length ? status.podIPs.map(({ ip }) => ip) : [status?.podIP ?? ""];
  const ports = [...(spec?.containers ?? []), ...(spec?.initContainers ?? [])].flatMap((each) => each.ports ?? []);
  return [
    {
      namespace: metadata.namespace ?? "",
      name: metadata.name,
      labels: new Map(Object.entries(metadata.labels ?? {})),
      addresses: addresses.filter((address) => address !== ""),
      ports: ports.map((port) => ({
        name: port.name ?? "",
        protocol: port.protocol || "TCP",
        port: port.containerPort,
      })),
      hostname: typeof hostname === "string" ? hostname : undefined,
    },
  ];
}

/**
 * Returns `after` with new EndpointSlices for each Service that selects other pods or ports than in `before`. A Service
 * whose slices the change itself writes keeps them, and loses its assumed ones.
 */
export function withUpdatedBackends(before: readonly Update[], after: readonly Update[]): Update[] {
  const old = new StoredServices(before);
  const next = new StoredServices(after);
  const podAddresses = new Set([...old.pods.values()].flat().flatMap(({ addresses }) => addresses));
  const result = new Map(after.map((update) => [update.path, update]));
  const put = (slice: EndpointSliceResource): void => {
    const update = updateOf(slice);
    result.set(update.path, update);
  };
  for (const name of new Set([...old.services.keys(), ...next.services.keys()])) {
    const slices = next.slices.get(name) ?? [];
    const oldSlices = old.slices.get(name) ?? [];
    const isWritten = slices.some(
      (slice) => !isAssumedSlice(slice) && !oldSlices.some((other) => sameValue(slice, other)),
    );
    if (isWritten) {
      for (const slice of slices.filter(isAssumedSlice)) result.delete(updateOf(slice).path);
      continue;
    }
    const selected = next.selectedBy(name);
    const oldSelector = old.services.get(name)?.spec?.selector ?? {};
    const newSelector = next.services.get(name)?.spec?.selector ?? {};
    const isSameSelector = sameValue(oldSelector, newSelector);
    if (isSameSelector && sameValue(old.selectedBy(name), selected)) continue;
    for (const slice of slices) {
      // Host-network pods have no workload endpoints, so only the slices show that the selector matches them.
      const endpoints = (slice.endpoints ?? []).filter(
        ({ addresses }) => !addresses?.some((ip) => podAddresses.has(ip)),
      );
      if (isSameSelector && endpoints.length > 0) put({ ...slice, endpoints });
      else result.delete(updateOf(slice).path);
    }
    for (const slice of selected) put(slice);
  }
  return [...result.values()];
}

function updateOf(slice: EndpointSliceResource): Update {
  const { name, namespace = "" } = slice.metadata;
  const key = { type: "Resource", kind: "KubernetesEndpointSlice", namespace, name } as const;
  return { key, path: formatKey(key), value: slice, revision: "", type: "new" };
}
