import type { EndpointSliceResource } from "../v3/kubernetes-core.ts";
import type { Policy } from "./value.ts";
import { SERVICE_NAME_LABEL } from "./well-known.ts";

/** Returns the Service of an EndpointSlice as `namespace/name`, or undefined if the slice has no service name label. */
export function serviceOfSlice({ metadata }: EndpointSliceResource): string | undefined {
  const name = metadata.labels?.[SERVICE_NAME_LABEL];
  return name ? `${metadata.namespace ?? ""}/${name}` : undefined;
}

/** Returns the distinct Services, as `namespace/name`, that the rules of a profile or either version of a policy name. */
export function servicesNamedBy(rules: Partial<Policy> | undefined): readonly string[] {
  let services: Set<string> | undefined;
  const previous = rules?.rollback?.previous;
  for (const list of [rules?.inbound_rules, rules?.outbound_rules, previous?.inbound_rules, previous?.outbound_rules])
    for (const rule of list ?? []) {
      if (rule.src_service) (services ??= new Set()).add(`${rule.src_service_ns ?? ""}/${rule.src_service}`);
      if (rule.dst_service) (services ??= new Set()).add(`${rule.dst_service_ns ?? ""}/${rule.dst_service}`);
    }
  return [...(services ?? [])];
}
