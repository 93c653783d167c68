import type { ResponseHeader } from "./client/messages.ts";

/**
 * An etcd revision and the cluster it belongs to. Revisions of different clusters are not comparable, and restoring a
 * snapshot can put a new cluster behind the same endpoints.
 */
export interface ClusterRevision {
  readonly revision: bigint;
  /** The etcd cluster ID, or undefined to accept any cluster. */
  readonly clusterId: bigint | undefined;
}

/** Formats a revision with its hexadecimal cluster ID, for example `1234@cdf818194e3a8c32`. */
export function formatRevision(revision: bigint, header: ResponseHeader | undefined): string {
  return header === undefined ? String(revision) : `${revision}@${header.cluster_id.toString(16)}`;
}

/** Parses `REVISION[@CLUSTER_ID]`. Returns revision 0 for empty or invalid input. */
export function parseEtcdRevision(text: string): ClusterRevision {
  const [, revision = "0", cluster] = /^(\d+)(?:@([0-9a-f]+))?$/.exec(text) ?? [];
  return { revision: BigInt(revision), clusterId: cluster === undefined ? undefined : BigInt(`0x${cluster}`) };
}
