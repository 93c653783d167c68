import {
  NAME_LABEL,
  NAMESPACE_LABEL,
  NAMESPACE_LABEL_PREFIX,
  ORCHESTRATOR_LABEL,
  SERVICE_ACCOUNT_LABEL,
  type StringMap,
  type WorkloadEndpoint,
  type WorkloadEndpointKey,
} from "@bulrush/model";
import type { FlowPeer } from "@bulrush/proto/flows";
import { podOwner } from "./pod-owner.ts";

const DERIVED_LABELS: ReadonlySet<string> = new Set([NAMESPACE_LABEL, ORCHESTRATOR_LABEL, SERVICE_ACCOUNT_LABEL]);
/**
 * Maximum length, in characters of JSON, of a pod's description including its namespace's labels. Every flow repeats
 * it, so a longer one omits all labels, the ports and the service account. A namespace's labels are also omitted if
 * they alone exceed this length.
 */
const MAX_PEER_BYTES = 8192;

/** Describes a pod as the end of a flow. `inherited` is the `labelsToApply` of its namespace's profile. */
export function workloadPeer(
  { hostname, workload }: Pick<WorkloadEndpointKey, "hostname" | "workload">,
  endpoint: WorkloadEndpoint,
  address: string,
  inherited?: StringMap,
): FlowPeer {
  const labels = endpoint.labels ?? new Map<string, string>();
  const [namespace = ""] = workload.split("/");
  const serviceAccount = labels.get(SERVICE_ACCOUNT_LABEL);
  const ports = endpoint.ports?.map(({ name, protocol, port }) => ({
    name,
    protocol: String(protocol).toLowerCase(),
    port,
  }));
  const namespaceLabels = inherited && namespaceLabelsOf(inherited);
  const bare: FlowPeer = {
    kind: "workload",
    name: podOwner(workload, endpoint.generate_name, labels).slice(namespace.length + 1),
    namespace,
    address,
    pod: workload.slice(namespace.length + 1),
    node: hostname,
  };
  const peer = {
    ...bare,
    labels: Object.fromEntries([...labels].filter(([name]) => !DERIVED_LABELS.has(name))),
    ...(namespaceLabels && { namespaceLabels }),
    ...(serviceAccount !== undefined && { serviceAccount }),
    ...(ports && { ports }),
  };
  return JSON.stringify(peer).length > MAX_PEER_BYTES ? bare : peer;
}

/** Returns a namespace's own labels, from the `labelsToApply` of its profile, or undefined if they are too large. */
export function namespaceLabelsOf(inherited: StringMap): StringMap | undefined {
  if (JSON.stringify(inherited).length > MAX_PEER_BYTES) return undefined;
  const labels = Object.entries(inherited).map(([name, value]) => [name.slice(NAMESPACE_LABEL_PREFIX.length), value]);
  return Object.fromEntries(labels.filter(([name]) => name !== NAME_LABEL)) as StringMap;
}
