import { createHash } from "node:crypto";
import { DatastoreError } from "@bulrush/datastore";
import {
  type Address,
  type Cidr,
  containsAddress,
  containsCidr,
  formatAddress,
  formatCidr,
  maskCidr,
  maxPrefixLength,
  parseCidr,
} from "@bulrush/ip";
import { sameValue } from "@bulrush/model";
import {
  addressAtOffset,
  addressAtOrdinal,
  type AddressAssignment,
  assignmentAt,
  ordinalOf,
  ordinalsOf,
  type HandleOwner,
  type ParsedBlock,
  withoutOwner,
  withOwner,
  expireCooldowns,
} from "./block.ts";
import { listAffineCidrs, claimBlock } from "./block-affinity.ts";
import type { AddressPool } from "./eligible-pools.ts";
import {
  updateBlock,
  adjustHandleCount,
  getBlock,
  type IpamContext,
  listBlocks,
  MAX_IPAM_ATTEMPTS,
  removeHandle,
} from "./ipam-records.ts";
import type { IpamSettings } from "./ipam-settings.ts";

/**
 * Returns the CIDR of the IPAM block that contains an address. If the address is in no IP pool, searches the existing
 * blocks.
 */
async function findBlockCidr(
  context: IpamContext,
  pools: readonly AddressPool[],
  address: Address,
): Promise<string | undefined> {
  const pool = pools.find(({ cidr }) => containsAddress(cidr, address));
  if (pool !== undefined) return formatCidr(maskCidr({ ...address, prefixLength: pool.blockSize }));
  const block = (await listBlocks(context)).find(({ cidr }) => containsAddress(cidr, address));
  return block && formatCidr(block.cidr);
}

/** An assigned address, as it was when its block was read. */
export interface Allocation {
  readonly address: Address;
  /** The CIDR of the block. */
  readonly network: string;
  readonly observed: AddressAssignment;
}

/** Returns the allocation of an address, or undefined if it is unassigned. */
export async function findAllocation(
  context: IpamContext,
  pools: readonly AddressPool[],
  address: Address,
): Promise<Allocation | undefined> {
  const network = await findBlockCidr(context, pools, address);
  if (network === undefined) return undefined;
  const parsed = await getBlock(context, network);
  if (parsed === undefined) return undefined;
  const ordinal = ordinalOf(parsed, address);
  const observed = ordinal === undefined ? undefined : assignmentAt(parsed, ordinal);
  return observed && { address, network, observed };
}

export interface AssignRequest {
  readonly node: string;
  readonly pools: readonly AddressPool[];
  readonly owner: HandleOwner;
  readonly settings: IpamSettings;
}

/**
 * Assigns and returns a free address. Tries the node's blocks first, then claims a new block, then borrows from another
 * node's block. After an error the caller must release the handle, because an address may have been assigned.
 *
 * @throws DatastoreError DATASTORE_FAILED if there is no free address.
 */
export async function assignAddress(context: IpamContext, request: AssignRequest): Promise<string> {
  for await (const network of candidateBlocks(context, request)) {
    const address = await assignFromBlock(context, network, request);
    if (address !== undefined) return address;
  }
  const { node, pools, owner } = request;
  const message = `Cannot assign an address: no free addresses in IP pools: ${pools.map(({ name }) => name).join(", ")}`;
  throw new DatastoreError(message, { code: "DATASTORE_FAILED", data: { node, handle: owner.handle } });
}

/** Yields the CIDRs of the blocks to try, in order. Claims a block only when the caller asks for the next one. */
async function* candidateBlocks(context: IpamContext, request: AssignRequest): AsyncGenerator<string> {
  const { node, pools, settings } = request;
  const affineCidrs = await listAffineCidrs(context, node);
  const eligibleCidrs = affineCidrs.filter((network) => pools.some(({ cidr }) => isInside(network, cidr)));
  for (const network of eligibleCidrs) if (await claimBlock(context, node, network)) yield network;
  if (settings.autoAllocate && eligibleCidrs.length < settings.maxBlocksPerHost)
    for (const network of unclaimedNetworks(request, await listBlocks(context)))
      if (await claimBlock(context, node, network)) yield network;
  if (settings.strictAffinity) return;
  // List the blocks again to include any that other nodes have just claimed.
  for (const { block, cidr } of await listBlocks(context)) {
    // Blocks with a virtual affinity are reserved for other uses, such as LoadBalancer Services.
    const isForHosts = !(block.affinity ?? "").startsWith("virtual:");
    if (isForHosts && pools.some((pool) => containsCidr(pool.cidr, cidr))) yield formatCidr(cidr);
  }
}

function isInside(network: string, pool: Cidr): boolean {
  const cidr = parseCidr(network);
  return cidr !== undefined && containsCidr(pool, cidr);
}

/**
 * Yields up to MAX_IPAM_ATTEMPTS block CIDRs that overlap no existing block. The search starts at a hash of the node
 * name, so that nodes starting together rarely compete for a block.
 */
function* unclaimedNetworks(
  { node, pools, settings }: AssignRequest,
  blocks: readonly ParsedBlock[],
): Generator<string, void> {
  const start = BigInt(`0x${createHash("sha256").update(node).digest("hex").slice(0, 16)}`);
  let attempts = 0;
  for (const { cidr, blockSize } of pools) {
    const inPool = blocks.filter((block) => containsCidr(cidr, block.cidr) || containsCidr(block.cidr, cidr));
    const existingCidrs = new Set(inPool.map((block) => formatCidr(block.cidr)));
    const otherSizeBlocks = inPool.filter((block) => block.cidr.prefixLength !== blockSize);
    const count = 1n << BigInt(blockSize - cidr.prefixLength);
    const size = 1n << BigInt(maxPrefixLength(cidr.family) - blockSize);
    for (let i = 0n; i < count && attempts < MAX_IPAM_ATTEMPTS; i++) {
      const index = (start + i) % count;
      const network: Cidr = { ...addressAtOffset(cidr, index * size), prefixLength: blockSize };
      const reservation = settings.reserved.find((reserved) => containsCidr(reserved, network));
      if (reservation !== undefined) {
        // Skip to its last block, because an IPv6 reservation has too many blocks to visit.
        const span = 1n << BigInt(blockSize - reservation.prefixLength);
        i += span - 1n - (index % span);
        continue;
      }
      const isUnavailable =
        existingCidrs.has(formatCidr(network)) ||
        otherSizeBlocks.some((block) => containsCidr(block.cidr, network) || containsCidr(network, block.cidr));
      if (isUnavailable) continue;
      attempts++;
      yield formatCidr(network);
    }
  }
}

/** Assigns and returns the first free address of a block. Returns undefined if there is no free address. */
async function assignFromBlock(
  context: IpamContext,
  network: string,
  { owner, settings }: AssignRequest,
): Promise<string | undefined> {
  const afterCooldown = (parsed: ParsedBlock): ParsedBlock => ({
    ...parsed,
    block: expireCooldowns(parsed.block, settings.cooldownSeconds, context.now()),
  });
  const firstFree = (parsed: ParsedBlock): number | undefined =>
    parsed.block.unallocated.find((ordinal) => {
      const address = addressAtOrdinal(parsed, ordinal);
      return !settings.reserved.some((reserved) => containsAddress(reserved, address));
    });
  const current = await getBlock(context, network);
  if (current === undefined || firstFree(afterCooldown(current)) === undefined) return undefined;
  let assigned: string | undefined;
  // Write the IPAMHandle before the block. After a crash between the writes, a handle that counts too many addresses is
  // harmless, whereas an address without a handle would leak.
  await adjustHandleCount(context, owner.handle, network, 1);
  const isAssigned = await updateBlock(context, network, (newest) => {
    const parsed = afterCooldown(newest);
    const ordinal = firstFree(parsed);
    if (ordinal === undefined) return undefined;
    assigned = formatAddress(addressAtOrdinal(parsed, ordinal));
    return withOwner(parsed.block, ordinal, owner);
  });
  if (isAssigned) return assigned;
  await adjustHandleCount(context, owner.handle, network, -1);
  return undefined;
}

/** Transfers an address to `owner`. Returns false if the address's assignment no longer equals `observed`. */
export async function claimAddress(
  context: IpamContext,
  { address, network, observed }: Allocation,
  owner: HandleOwner,
): Promise<boolean> {
  const isCounted = observed.handle === owner.handle;
  if (!isCounted) await adjustHandleCount(context, owner.handle, network, 1);
  const isClaimed = await updateBlock(context, network, (parsed) => {
    const ordinal = ordinalOf(parsed, address);
    return ordinal !== undefined && sameValue(assignmentAt(parsed, ordinal), observed)
      ? withOwner(parsed.block, ordinal, owner)
      : undefined;
  });
  if (!isClaimed && !isCounted) await adjustHandleCount(context, owner.handle, network, -1);
  return isClaimed;
}

/** Releases all addresses of a handle. Returns false if the handle does not exist. */
export function releaseHandle(context: IpamContext, handle: string, settings: IpamSettings): Promise<boolean> {
  return removeHandle(context, handle, (network) =>
    updateBlock(context, network, (parsed) => {
      const ordinals = ordinalsOf(parsed, handle);
      if (ordinals.length === 0) return undefined;
      return withoutOwner(parsed.block, ordinals, settings.cooldownSeconds, context.now());
    }),
  );
}

/** Releases an address if its assignment still equals `observed`. */
export async function releaseAddress(
  context: IpamContext,
  { address, network, observed }: Allocation,
  settings: IpamSettings,
): Promise<void> {
  const isReleased = await updateBlock(context, network, (parsed) => {
    const ordinal = ordinalOf(parsed, address);
    if (ordinal === undefined || !sameValue(assignmentAt(parsed, ordinal), observed)) return undefined;
    return withoutOwner(parsed.block, [ordinal], settings.cooldownSeconds, context.now());
  });
  if (isReleased && observed.handle !== "") await adjustHandleCount(context, observed.handle, network, -1);
}
