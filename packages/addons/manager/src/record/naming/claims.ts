/** Reduces the cluster's objects to what names flows: which object has which name and which addresses. */
import { claimsOf, hostNets, workloadNets } from "@bulrush/calc";
import {
  hasEarlyAddresses,
  hasUnconfirmedAddresses,
  type HostEndpoint,
  isMirrorPod,
  NAMESPACE_PROFILE_PREFIX,
  type ProfileResource,
  SERVICE_USES,
  serviceAddresses,
  type ServiceResource,
  type StringMap,
  type Update,
  type WorkloadEndpoint,
  type WorkloadEndpointKey,
} from "@bulrush/model";
import type { FlowPeer } from "@bulrush/proto/flows";
import { namespaceLabelsOf, workloadPeer } from "@bulrush/verdict/peer";
import { digest } from "../storage/digest.ts";
import type { LeaseRow, ServiceAddressRow } from "../storage/schema.ts";

/** A name or an address that an object has now. Its history is a lease. */
export interface NamingClaim extends Pick<LeaseRow, "kind" | "name" | "namespace" | "node"> {
  /** Distinguishes the object from an earlier one with the same name, and this claim from its others. */
  readonly id: string;
  /** Absent for the claim to the name. */
  readonly address?: string;
  readonly createdMs: number | undefined;
  /** Set if the claim counts as running time of its namespace. */
  readonly isRunning?: boolean;
  readonly pod?: {
    readonly peer: FlowPeer;
    readonly uidHash: number | undefined;
    readonly isMirror: boolean;
    readonly isTerminating: boolean;
  };
  /** Set for an address in a finished pod's last status, which address ownership has not checked. */
  readonly isUnchecked?: boolean;
  /** A Service is one claim. With one for each address, its ports would be stored many times. */
  readonly service?: ServicePorts & { readonly addresses: readonly Omit<ServiceAddressRow, "lease_id">[] };
  readonly namespaceLabels?: StringMap | undefined;
}

/** Each is written as "tcp 80". */
export interface ServicePorts {
  readonly ports: readonly string[];
  readonly nodePorts: readonly string[];
}

/** Addresses of one kind per Service that are used to name flows. Further addresses are ignored. */
const MAX_SERVICE_ADDRESSES = 256;
/** Ports of one Service that are used to name flows. Further ports are ignored. */
const MAX_SERVICE_PORTS = 4096;

/**
 * Returns the claims of an object. The first is that to its name.
 *
 * @param finalAddresses Stand in for those of a pod that never reported any while it ran.
 */
export function claimsIn(update: Update | undefined, finalAddresses: readonly string[] = []): NamingClaim[] {
  if (update?.value === undefined) return [];
  const { key, value } = update;
  if (key.type === "WorkloadEndpoint") return podClaims(update, key, finalAddresses);
  if (key.type === "HostEndpoint") {
    const { expected_ipv4_addrs, expected_ipv6_addrs } = value as HostEndpoint;
    return nodeClaims(update, key.hostname, [...expected_ipv4_addrs, ...expected_ipv6_addrs]);
  }
  if (key.type !== "Resource") return [];
  if (key.kind === "Node") return nodeClaims(update, key.name, claimsOf(key, value)?.nodeAddresses ?? []);
  if (key.kind === "KubernetesService") return [serviceClaim(update, key.namespace, key.name)];
  const isNamespace = key.kind === "Profile" && key.name.startsWith(NAMESPACE_PROFILE_PREFIX);
  return isNamespace ? [namespaceClaim(update, key.name.slice(NAMESPACE_PROFILE_PREFIX.length))] : [];
}

function podClaims(update: Update, key: WorkloadEndpointKey, finalAddresses: readonly string[]): NamingClaim[] {
  const endpoint = update.value as WorkloadEndpoint;
  // A tenant can write any address in the annotations of CNI plugins, but only the pod's node writes an early one.
  const isTrusted = !hasUnconfirmedAddresses(endpoint) || hasEarlyAddresses(endpoint);
  const addresses = isTrusted ? addressesOf(workloadNets(endpoint)) : [];
  const unchecked = addresses.length > 0 ? [] : addressesOf(hostNets(finalAddresses));
  const peer = workloadPeer(key, endpoint, "");
  const uidHash = endpoint.uid_hash;
  const shared = {
    kind: "pod",
    name: key.workload,
    namespace: peer.namespace ?? "",
    node: key.hostname,
    createdMs: update.createdAtMs,
    pod: { peer, uidHash, isMirror: isMirrorPod(endpoint), isTerminating: update.isTerminating === true },
  } as const;
  return [
    { ...shared, id: claimId(update, `pod ${key.workload}`, uidHash), isRunning: addresses.length > 0 },
    ...addresses.map((address) => ({ ...shared, id: claimId(update, address, uidHash), address })),
    ...unchecked.map((address) => ({ ...shared, id: claimId(update, address, uidHash), address, isUnchecked: true })),
  ];
}

function nodeClaims(update: Update, name: string, addresses: readonly string[]): NamingClaim[] {
  const shared = { kind: "node", name, namespace: "", node: name, createdMs: update.createdAtMs } as const;
  return [
    { ...shared, id: claimId(update, `host ${name}`), isRunning: true },
    ...addressesOf(hostNets(addresses)).map((address) => ({ ...shared, id: claimId(update, address), address })),
  ];
}

function namespaceClaim(update: Update, name: string): NamingClaim {
  const { metadata, spec } = update.value as ProfileResource;
  const namespaceLabels = namespaceLabelsOf(spec?.labelsToApply ?? {});
  // Only the kinds that claim addresses have `createdAtMs`.
  const createdMs = Date.parse(metadata.creationTimestamp ?? "") || undefined;
  const id = claimId({ path: update.path, ...(createdMs && { createdAtMs: createdMs }) }, `namespace ${name}`);
  return { id, kind: "namespace", name, namespace: name, node: "", createdMs, namespaceLabels };
}

function serviceClaim(update: Update, namespace: string, name: string): NamingClaim {
  const resource = update.value as ServiceResource;
  // A flow is named after a Service only if kube-proxy translates its destination.
  const uses = SERVICE_USES.filter((use) => use !== "requestedIps");
  const addresses = uses.flatMap((use, precedence) => {
    const kept = serviceAddresses(resource, use).slice(0, MAX_SERVICE_ADDRESSES);
    return kept.map((address) => ({ address, precedence }));
  });
  const ports: string[] = [];
  const nodePorts: string[] = [];
  for (const { protocol = "TCP", port, nodePort } of resource.spec?.ports?.slice(0, MAX_SERVICE_PORTS) ?? []) {
    ports.push(`${protocol.toLowerCase()} ${port}`);
    if (nodePort) nodePorts.push(`${protocol.toLowerCase()} ${nodePort}`);
  }
  const service = { addresses, ports, nodePorts };
  // Other addresses start another lease, so that late flows to the former ones are still named.
  const id = claimId(update, digest(JSON.stringify(addresses)));
  const createdMs = update.createdAtMs;
  return { id, kind: "service", name: `${namespace}/${name}`, namespace, node: "", createdMs, service };
}

/** Stored leases are found by this text, so it must stay the same across releases. */
function claimId(
  { path, createdAtMs }: Pick<Update, "path" | "createdAtMs">,
  subject: string,
  uidHash?: number,
): string {
  return `${path} ${uidHash ?? createdAtMs ?? ""}  ${subject}`;
}

function addressesOf(nets: readonly string[]): string[] {
  return nets.map((net) => net.slice(0, net.indexOf("/")));
}
