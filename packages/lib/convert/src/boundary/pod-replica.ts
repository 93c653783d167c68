/**
 * The replicas of a pod template differ in a few fields, so validating and converting each in full repeats work. This
 * module derives a replica's item from that of another, and validates only those fields. A randomized test compares
 * the result with `toItem`.
 */
import { cidrOf, formatCidr, parseAddress } from "@bulrush/ip";
import { dnsSubdomain, type WorkloadEndpointResource } from "@bulrush/model";
import type { ConvertedItem } from "../item/item.ts";
import type { PodConversionOptions } from "../kubernetes/pod.ts";
import { formatWorkloadName, workloadInterfaceName } from "../kubernetes/workload-name.ts";

/** The fields that differ between replicas, before validation. A field that the pod lacks is empty or zero. */
interface PodReplica {
  readonly name: string;
  readonly uid: string;
  readonly revision: string;
  /** In seconds since the epoch. */
  readonly createdAt: number;
  readonly containerID: string;
  readonly node: string;
  readonly podIP: string;
  readonly podIPs: readonly string[];
}

/** The start of the year 10000, in seconds since the epoch. */
const MAX_CREATED_AT = 253_402_300_800;

/**
 * Returns what `toItem` returns for a pod, given the item of another one. The two may differ only in the fields of
 * `pod` and in the values of the CNI plugin's address annotations, and must be far below the limits on one object.
 * The items share their labels, ports and profiles.
 *
 * @returns Undefined unless both pods are valid, have addresses in their status, and are neither terminating nor static.
 */
export function replicaOf(
  first: ConvertedItem,
  pod: PodReplica,
  options: PodConversionOptions,
): ConvertedItem | undefined {
  const { kind, namespace, issues = [], facts, value } = first;
  const { name: podName, uid, revision: resourceVersion, createdAt, node, podIP, podIPs } = pod;
  if (value === undefined || issues.length > 0 || facts !== undefined) return undefined;
  const { apiVersion, metadata, spec } = value as Required<WorkloadEndpointResource>;
  if (metadata.annotations || metadata.deletionTimestamp) return undefined;
  if (!hasValidIdentity(pod)) return undefined;
  if (podIPs.length !== spec.ipNetworks?.length || podIP !== podIPs[0]) return undefined;
  const addresses = podIPs.map(parseAddress);
  if (!addresses.every((address) => address !== undefined)) return undefined;

  const name = formatWorkloadName({ node, orchestrator: "k8s", workload: podName, endpoint: "eth0" });
  // oxlint-disable-next-line no-restricted-globals -- Formatting does not read the clock.
  const creationTimestamp = `${new Date(1000 * createdAt).toISOString().slice(0, 19)}Z`;
  const interfaceName = workloadInterfaceName(namespace, podName, options.interfacePrefix);
  const ipNetworks = addresses.map((address) => formatCidr(cidrOf(address)));
  const endpoint = { ...spec, node, pod: podName, interfaceName, ipNetworks };
  if (endpoint.containerID !== undefined) endpoint.containerID = pod.containerID;
  const ownMetadata = { ...metadata, name, uid, resourceVersion, creationTimestamp };
  const resource = { apiVersion, kind, metadata: ownMetadata, spec: endpoint };
  return { kind, namespace, name, subject: { kind: "Pod", namespace, name: podName }, value: resource, issues };
}

function hasValidIdentity({ name, uid, revision, createdAt, node }: PodReplica): boolean {
  if (!uid || !revision) return false;
  const hasValidTime = createdAt > 0 && createdAt < MAX_CREATED_AT;
  return hasValidTime && dnsSubdomain.test(name) && dnsSubdomain.test(node);
}
