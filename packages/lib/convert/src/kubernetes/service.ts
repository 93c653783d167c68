/** Services and EndpointSlices can reach every agent, so they are reduced to the fields that verdicts depend on. */
import { memoize } from "@bulrush/base";
import {
  type EndpointSliceResource,
  OVER_BUDGET_LABEL,
  type Resource,
  SERVICE_NAME_LABEL,
  type ServiceResource,
} from "@bulrush/model";

export function trimService(service: ServiceResource): Resource {
  const { spec, status } = service;
  const ingress = status?.loadBalancer?.ingress
    ?.filter(({ ip }) => ip)
    .map(({ ip, ipMode }) => ({ ip, ...(ipMode === "Proxy" && { ipMode }) }));
  return {
    ...envelopeOf(service),
    ...(spec && {
      spec: {
        ...pick(spec, "type", "clusterIP", "clusterIPs", "externalIPs", "loadBalancerIP", "externalName", "selector"),
        ...(spec.externalTrafficPolicy === "Local" && pick(spec, "externalTrafficPolicy")),
        ...(spec.internalTrafficPolicy === "Local" && pick(spec, "internalTrafficPolicy")),
        ...(spec.ports && {
          ports: spec.ports.map((port) => pick(port, "name", "protocol", "port", "targetPort", "nodePort")),
        }),
      },
    }),
    ...(ingress && { status: { loadBalancer: { ingress } } }),
  };
}

export function trimEndpointSlice(slice: EndpointSliceResource): EndpointSliceResource {
  const { endpoints, ports, metadata } = slice;
  const envelope = envelopeOf(slice);
  return {
    ...envelope,
    ...(metadata.labels && {
      metadata: { ...envelope.metadata, labels: pick(metadata.labels, SERVICE_NAME_LABEL, OVER_BUDGET_LABEL) },
    }),
    ...pick(slice, "addressType"),
    ...(endpoints && { endpoints: endpoints.map((endpoint) => pick(endpoint, "addresses", "hostname")) }),
    ...(ports && { ports: ports.map((port) => pick(port, "name", "protocol", "port")) }),
  };
}

/** Sharing the names saves a string for every pod behind a Service. */
const internNodeName = memoize(16_384, (name: string) => name);

/** Returns the distinct nodes of the ready endpoints, with "" for no node. An endpoint is ready unless it says otherwise. */
export function readyNodesOf({ endpoints }: EndpointSliceResource): string[] {
  const ready = (endpoints ?? []).filter(({ conditions }) => conditions?.ready !== false);
  return [...new Set(ready.map(({ nodeName }) => internNodeName(nodeName ?? "")))];
}

/**
 * Omits the resourceVersion, so that a change to an unused field produces an equal value, which Typha does not send.
 */
function envelopeOf({ apiVersion, kind, metadata }: Resource): Resource {
  return { apiVersion, kind, metadata: pick(metadata, "name", "namespace", "creationTimestamp") };
}

function pick<T extends object, K extends keyof T>(object: T, ...names: K[]): Pick<T, K> {
  const picked = {} as Pick<T, K>;
  for (const name of names) if (object[name] !== undefined) picked[name] = object[name];
  return picked;
}
