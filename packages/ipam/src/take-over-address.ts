import { DatastoreError, type DatastoreWriter } from "@bulrush/datastore";
import { type Address, formatAddress, parseAddress } from "@bulrush/ip";
import type { Block, BlockAttribute } from "@bulrush/model";
import { ordinalOf, type ParsedBlock } from "./block.ts";
import { parsePool } from "./eligible-pools.ts";
import { findBlockCidr } from "./ipam.ts";
import { updateBlock, type IpamContext, listAll } from "./ipam-records.ts";

export interface TakeOverOptions {
  /** The virtual machine's IP address, without a prefix length. */
  readonly address: string;
  /** The target pod of the live migration. */
  readonly pod: { readonly namespace: string; readonly name: string };
  readonly signal: AbortSignal;
}

/**
 * Transfers a live-migrated virtual machine's address to its new pod. Swaps the active and alternate owners in IPAM, so
 * that other nodes route the address to the new node. Returns false if the pod already owns the address.
 *
 * @throws DatastoreError DATASTORE_NOT_FOUND if the address is not assigned, DATASTORE_FAILED if the pod is not the
 * alternate owner, or any error from the writer.
 */
export async function takeOverAddress(writer: DatastoreWriter, options: TakeOverOptions): Promise<boolean> {
  const { address: text, pod, signal } = options;
  const context: IpamContext = { writer, signal, now: () => 0 };
  const address = parseAddress(text);
  const pools = (await listAll(context, "IPPool")).flatMap(({ resource }) => parsePool(resource) ?? []);
  const network = address === undefined ? undefined : await findBlockCidr(context, pools, address);
  let isOwner = false;
  const isWritten =
    address !== undefined &&
    network !== undefined &&
    (await updateBlock(context, network, (parsed) => {
      const entry = attributeOf(parsed, address);
      if (entry === undefined) return undefined;
      isOwner = matchesPod(entry.attribute.secondary, pod);
      if (isOwner) return undefined;
      if (!matchesPod(entry.attribute.alternateOwnerAttrs, pod))
        throw new DatastoreError(
          `Cannot transfer ${formatAddress(address)} to pod ${pod.namespace}/${pod.name}: the pod is not its alternate owner in IPAM`,
          {
            code: "DATASTORE_FAILED",
            data: { address: text, owner: entry.attribute.secondary, next: entry.attribute.alternateOwnerAttrs },
          },
        );
      return swapOwners(parsed.block, entry.index);
    }));
  if (isWritten || isOwner) return isWritten;
  throw new DatastoreError(`Cannot transfer ${text}: the address is not assigned in IPAM`, {
    code: "DATASTORE_NOT_FOUND",
    data: { address: text },
  });
}

function attributeOf(
  parsed: ParsedBlock,
  address: Address,
): { readonly attribute: BlockAttribute; readonly index: number } | undefined {
  const ordinal = ordinalOf(parsed, address);
  const index = ordinal === undefined ? undefined : parsed.block.allocations[ordinal];
  const attribute = typeof index === "number" ? parsed.block.attributes[index] : undefined;
  return attribute === undefined || typeof index !== "number" ? undefined : { attribute, index };
}

function matchesPod(
  attributes: Readonly<Record<string, string>> | null | undefined,
  pod: TakeOverOptions["pod"],
): boolean {
  return attributes?.["namespace"] === pod.namespace && attributes["pod"] === pod.name;
}

/**
 * Swaps the active and alternate owner pods in one entry of an IPAM block's `attributes`. This affects every address
 * that uses the entry, which is safe because they all belong to the migrating VM.
 */
function swapOwners(block: Block, index: number): Block {
  const attributes = block.attributes.map((attribute, i): BlockAttribute => {
    const { alternateOwnerAttrs: alternate, secondary: owner, ...rest } = attribute;
    if (i !== index) return attribute;
    return { ...rest, ...(alternate && { secondary: alternate }), ...(owner && { alternateOwnerAttrs: owner }) };
  });
  return { ...block, attributes };
}
