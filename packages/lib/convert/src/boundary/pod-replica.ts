/**
 * The replicas of a pod template differ in a few fields, so validating and converting each in full repeats work. This
 * module derives a replica's item from that of another, and validates only those fields. A randomized test compares
 * the result with `toItem`.
 */
import { cidrOf, formatCidr, parseAddress } from "@bulrush/ip";
import { dnsSubdomain, type WorkloadEndpointResource } from "@bulrush/model";
import type { ConvertedItem, ItemKey } from "../item/item.ts";
import { isVisiblePod, type PodConversionOptions, podEndpointName } from "../kubernetes/pod.ts";
import { formatWorkloadName, workloadInterfaceName } from "../kubernetes/workload-name.ts";

/** The fields of a pod that are known without decoding it, before validation. A field that the pod lacks is empty or zero. */
interface PodReplica {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly revision: string;
  /** In seconds since the epoch. */
  readonly createdAt: number;
  readonly containerID: string;
  readonly node: string;
  readonly hostNetwork: boolean;
  readonly podIP: string;
  readonly podIPs: readonly string[];
}

/** The start of the year 10000, in seconds since the epoch. */
const MAX_CREATED_AT = 253_402_300_800;

/** Returns the key of the item that `toItem` returns for a pod, or undefined if it returns none. */
export function podKeyOf({ namespace, name, node, hostNetwork }: PodReplica): ItemKey | undefined {
  const kind = "WorkloadEndpoint";
  const pod = { apiVersion: "v1", kind: "Pod", metadata: { name }, spec: { nodeName: node, hostNetwork } };
  if (!isVisiblePod(pod)) return undefined;
  try {
    return { kind, namespace, name: podEndpointName(pod) };
  } catch {
    // An item that cannot be converted keeps the name of its object.
    return { kind, namespace, name };
  }
}

/** Returns whether a pod is valid, has addresses in its status, and is neither terminating nor static. */
export function isExample({ issues = [], facts, value }: ConvertedItem): boolean {
  if (value === undefined || issues.length > 0 || facts !== undefined) return false;
  return !value.metadata.annotations && !value.metadata.deletionTimestamp;
}

/**
 * Returns what `toItem` returns for a pod, given the item of another one that passes {@link isExample}. The two may
 * differ only in name, UID, revision, creation time, container ID, node and addresses, and must be far below the limits on one object.
 * The items share their labels, ports and profiles.
 *
 * @returns Undefined unless those fields of `pod` are valid.
 */
export function replicaOf(
  first: ConvertedItem,
  pod: PodReplica,
  options: PodConversionOptions,
): ConvertedItem | undefined {
  const { kind, namespace, issues = [], value } = first;
  const { name: podName, uid, revision: resourceVersion, createdAt, node, podIP, podIPs } = pod;
  const { apiVersion, metadata, spec } = value as Required<WorkloadEndpointResource>;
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
