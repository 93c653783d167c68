import { nearestName } from "@bulrush/base";
import { type EndpointSliceResource, serviceOfSlice, type ServiceResource, type Update } from "@bulrush/model";
import { isAssumedSlice } from "../service/selected-slices.ts";
import type { FlowText } from "./parse-flow.ts";

/** The flows to evaluate after expanding a service destination, or an error message. */
type FlowTargets =
  | { readonly service?: string; readonly note?: string; readonly flows: readonly FlowText[] }
  | { readonly problem: string };

/**
 * Expands a flow to `service:NAMESPACE/NAME` into one flow per EndpointSlice address and target port, because pod
 * policy applies after DNAT. Returns any other flow unchanged.
 */
export function targetsOf(updates: readonly Update[], flow: FlowText): FlowTargets {
  const [, service] = /^service:(.*)$/.exec(typeof flow.to === "string" ? flow.to : "") ?? [];
  if (service === undefined) return { flows: [flow] };
  const flows = backendFlows(updates, service, flow);
  if (typeof flows === "string") return { problem: flows };
  const isAssumed = updates.some(({ key, value }) => {
    const slice = value as EndpointSliceResource;
    return (
      "kind" in key &&
      key.kind === "KubernetesEndpointSlice" &&
      serviceOfSlice(slice) === service &&
      isAssumedSlice(slice)
    );
  });
  const note = `Service ${service} has no EndpointSlice in the manifests; the pods that it selects are assumed to be its backends`;
  return { service, flows, ...(isAssumed && { note }) };
}

function backendFlows(updates: readonly Update[], service: string, flow: FlowText): readonly FlowText[] | string {
  const values = (kind: string): unknown[] =>
    updates.flatMap(({ key, value }) => (key.type === "Resource" && key.kind === kind && value ? [value] : []));
  const resource = (values("KubernetesService") as ServiceResource[]).find(
    ({ metadata }) => nameOf(metadata) === service,
  );
  if (resource === undefined) {
    const suggestion = nearestName(
      service,
      (values("KubernetesService") as ServiceResource[]).map(({ metadata }) => nameOf(metadata)),
    );
    return `Unknown service "${service}"${suggestion === undefined ? "" : `; did you mean "${suggestion}"?`}`;
  }
  const protocol = String(flow.protocol).toUpperCase();
  const ports = resource.spec?.ports ?? [];
  const port = ports.find(
    (servicePort) => String(servicePort.port) === String(flow.port) && (servicePort.protocol ?? "TCP") === protocol,
  );
  if (port === undefined) {
    const available = ports.map((servicePort) => `${servicePort.protocol ?? "TCP"} ${servicePort.port}`).join(", ");
    const requested = flow.port === undefined ? "(none given)" : String(flow.port as string | number);
    return `Service "${service}" has no port ${protocol} ${requested}; it has ${available || "none"}`;
  }
  const flows = new Map<string, FlowText>();
  for (const slice of values("KubernetesEndpointSlice") as EndpointSliceResource[]) {
    if (serviceOfSlice(slice) !== service) continue;
    for (const target of slice.ports ?? []) {
      if ((target.name ?? "") !== (port.name ?? "") || (target.protocol ?? "TCP") !== protocol) continue;
      for (const { addresses } of slice.endpoints ?? [])
        for (const to of addresses ?? []) flows.set(`${to} ${target.port}`, { ...flow, to, port: target.port });
    }
  }
  if (flows.size === 0) return `Service "${service}" has no EndpointSlice backends on this port`;
  return [...flows.values()];
}

function nameOf(metadata: ServiceResource["metadata"]): string {
  return `${metadata.namespace ?? ""}/${metadata.name}`;
}
