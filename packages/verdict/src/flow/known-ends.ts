import { spellingHint } from "@bulrush/base";
import type { DataplaneState } from "@bulrush/calc";
import { formatAddress, parseAddress } from "@bulrush/ip";
import { canonicalDomain, isDomainPattern, isPendingEndpoint, type PodResource, type Update } from "@bulrush/model";
import type { FlowEnd } from "./flow.ts";
import { hostEndpointNode } from "./host-endpoints.ts";

/** Resolves user-supplied names to flow sources and destinations. */
export interface KnownEnds {
  /**
   * Resolves text such as `namespace/pod` to a flow's source or destination. On failure, returns an error message that
   * refers to the input as `field`.
   */
  find(text: string, field: string): FlowEnd | { readonly problem: string };
}

/**
 * Returns a resolver for `namespace/pod`, IP addresses, `node:NAME`, `hostendpoint:NODE/NAME` and, in the field
 * "to", domain names.
 *
 * @param podResources Used to explain why an existing pod has no workload endpoint.
 */
export function knownEnds(
  state: DataplaneState,
  updates: readonly Update[],
  podResources: readonly PodResource[] = [],
): KnownEnds {
  const workloads = new Set([...state.workloadEndpoints.values()].map(({ id }) => id.workload));
  const hosts = new Set(
    updates.flatMap(({ key }) => {
      if (key.type === "HostEndpoint") return [key.hostname];
      return key.type === "Resource" && key.kind === "Node" ? [key.name] : [];
    }),
  );
  // An agent has its host endpoints only in the state.
  for (const id of state.hostEndpoints.keys()) hosts.add(hostEndpointNode(id));
  const pending = new Set(
    updates.filter(isPendingEndpoint).flatMap(({ key }) => ("workload" in key ? key.workload : [])),
  );
  const pods = new Map<string, PodResource>();
  for (const pod of podResources) pods.set(`${pod.metadata.namespace ?? "default"}/${pod.metadata.name}`, pod);
  const unknown = (kind: string, name: string, names: Iterable<string>): { readonly problem: string } => ({
    problem: `Unknown ${kind} "${name}"${spellingHint(name, names)}`,
  });
  return {
    find(text, field) {
      const address = parseAddress(text);
      if (address !== undefined) return { address: formatAddress(address) };
      const [, prefix, name = ""] = /^(node|hostendpoint):(.*)$/.exec(text) ?? [];
      if (prefix === "node") return hosts.has(name) ? { host: name } : unknown("node", name, hosts);
      if (prefix === "hostendpoint")
        return state.hostEndpoints.has(name)
          ? { hostEndpoint: name }
          : unknown("host endpoint", name, state.hostEndpoints.keys());
      if (field === "to" && isDomainName(text)) return { domain: canonicalDomain(text) };
      if (!text.includes("/")) return { problem: `"${text}" (${field}) is neither namespace/pod nor an address` };
      if (workloads.has(text)) return { workload: text };
      if (pending.has(text)) return { problem: `Pod "${text}" has no address yet` };
      const pod = pods.get(text);
      if (pod !== undefined) return { problem: `Pod "${text}" ${missingEndpointReason(pod)}` };
      return unknown("pod", text, [...workloads, ...pending, ...pods.keys()]);
    },
  };
}

/** Returns true for a domain name. A numeric last label indicates a mistyped address instead. */
export function isDomainName(text: string): boolean {
  return isDomainPattern(text) && /\../.test(text) && !/\*|\.\d+\.?$/.test(text);
}

function missingEndpointReason(pod: PodResource): string {
  if (pod.spec?.hostNetwork === true) return "uses the host network, so pod policy does not apply to it";
  const phase = pod.status?.phase;
  if (phase === "Succeeded" || phase === "Failed") return `has finished (${phase})`;
  if ((pod.spec?.nodeName ?? "") === "") return "is not scheduled to a node yet";
  if ((pod.status?.podIP ?? "") === "" && (pod.status?.podIPs ?? []).length === 0) return "has no address yet";
  return "has no workload endpoint, so policy does not apply to it";
}
