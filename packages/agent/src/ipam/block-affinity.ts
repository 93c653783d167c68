import { cidrToName } from "@bulrush/datastore";
import { formatCidr, parseCidr } from "@bulrush/ip";
import { fieldsOf } from "@bulrush/model";
import { hostnameHash } from "./hostname-hash.ts";
import { emptyBlock, hostAffinity } from "./block.ts";
import {
  affinityName,
  calicoId,
  getBlock,
  type IpamContext,
  listResources,
  retryOnConflict,
  tryCreate,
} from "./ipam-records.ts";

/** Returns the sorted CIDRs of a node's pending and confirmed block affinities, excluding any being deleted. */
export async function listAffineCidrs(context: IpamContext, node: string): Promise<readonly string[]> {
  const affinities = await listResources(context, "BlockAffinity");
  const networks = affinities.flatMap(({ resource }) => {
    const { cidr, node: host, type = "host", state, deleted } = fieldsOf(resource.spec);
    const parsed = typeof cidr === "string" ? parseCidr(cidr) : undefined;
    const isOwned = host === node && (type === "host" || type === "") && deleted !== true && deleted !== "true";
    return parsed !== undefined && isOwned && state !== "pendingDeletion" ? [formatCidr(parsed)] : [];
  });
  return networks.sort();
}

/**
 * Claims the block at `cidr` for a node. Returns false if the block exists without affinity to that node.
 *
 *     (no affinity) ── create ──> pending ── block created or already owned ──> confirmed
 *                                    └────── block not owned ──> affinity deleted
 *
 * An interrupted claim leaves a pending affinity, which the next assignment resumes.
 */
export async function claimBlock(context: IpamContext, node: string, cidr: string): Promise<boolean> {
  const name = affinityName(node, cidr);
  const labels = {
    "projectcalico.org/affinity-type": "host",
    "projectcalico.org/hostname-hash": hostnameHash(node),
    "projectcalico.org/ip-version": cidr.includes(":") ? "6" : "4",
  };
  await tryCreate(context, "BlockAffinity", name, { state: "pending", node, type: "host", cidr }, labels);
  const isCreated = await tryCreate(context, "IPAMBlock", cidrToName(cidr), emptyBlock(cidr, node, context.now()));
  const isOwned = isCreated || (await getBlock(context, cidr))?.block.affinity === hostAffinity(node);
  return retryOnConflict(`BlockAffinity ${name}`, async () => {
    const { writer, signal } = context;
    const id = calicoId("BlockAffinity", name);
    const stored = await writer.get(id, signal);
    if (stored === undefined) return isOwned;
    const spec = fieldsOf(stored.resource.spec);
    if (!isOwned) await writer.delete(id, stored.revision, signal);
    else if (spec["state"] !== "confirmed")
      await writer.update({ ...stored.resource, spec: { ...spec, state: "confirmed" } }, stored.revision, signal);
    return isOwned;
  });
}
