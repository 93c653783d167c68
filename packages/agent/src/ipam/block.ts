import { assert } from "@bulrush/base";
import {
  addressBytes,
  type Address,
  addressFromBytes,
  type Cidr,
  containsAddress,
  maxPrefixLength,
  parseCidr,
} from "@bulrush/ip";
import { type Block, type BlockAttribute, isObject } from "@bulrush/model";

/** The handle and attributes that IPAM stores for an assigned address. */
export interface AddressAssignment {
  /** The IPAM handle ID, or "" if the address has no handle. */
  readonly handle: string;
  readonly attributes: ReadonlyMap<string, string>;
}

/** The handle and attributes to store when assigning an address. */
export interface HandleOwner {
  readonly handle: string;
  readonly attributes: Readonly<Record<string, string>>;
}

/** A validated IPAM block and its parsed CIDR. */
export interface ParsedBlock {
  readonly block: Block;
  readonly cidr: Cidr;
}

/** Validates an IPAMBlock spec. Returns undefined if the block is malformed, inconsistent or being deleted. */
export function parseBlock(spec: unknown): ParsedBlock | undefined {
  if (!isObject(spec) || spec["deleted"] === true) return undefined;
  const block = spec as unknown as Block;
  const cidr = typeof block.cidr === "string" ? parseCidr(block.cidr) : undefined;
  if (cidr === undefined || ![block.allocations, block.unallocated, block.attributes].every(Array.isArray))
    return undefined;
  const { allocations, unallocated, attributes } = block;
  if (allocations.length !== 2 ** (maxPrefixLength(cidr.family) - cidr.prefixLength)) return undefined;
  const isConsistent =
    allocations.every((index) => index === null || isObject(attributes[index])) &&
    unallocated.every((ordinal) => allocations[ordinal] === null);
  return isConsistent ? { block, cidr } : undefined;
}

/** Returns a new block with affinity to `node` and no allocations. `nowMs` is Unix time in milliseconds. */
export function emptyBlock(cidr: string, node: string, nowMs: number): Block {
  const parsed = parseCidr(cidr);
  assert(parsed !== undefined, "The block's CIDR must be valid");
  const size = 2 ** (maxPrefixLength(parsed.family) - parsed.prefixLength);
  return {
    cidr,
    affinity: hostAffinity(node),
    allocations: Array.from({ length: size }, () => null),
    unallocated: Array.from({ length: size }, (_, ordinal) => ordinal),
    attributes: [],
    sequenceNumber: nowMs * 1e6,
    sequenceNumberForAllocation: {},
    deleted: false,
  };
}

export function hostAffinity(node: string): string {
  return `host:${node}`;
}

/** Returns the offset (ordinal) of an address in a block, or undefined if the address is outside the block. */
export function ordinalOf({ cidr }: ParsedBlock, address: Address): number | undefined {
  if (!containsAddress(cidr, address)) return undefined;
  return Number(toBigInt(address) - toBigInt(cidr));
}

export function addressAtOrdinal({ cidr }: ParsedBlock, ordinal: number): Address {
  return addressAtOffset(cidr, BigInt(ordinal));
}

/** Returns the address at `offset` from the start of a CIDR. */
export function addressAtOffset(cidr: Cidr, offset: bigint): Address {
  const length = cidr.family === 4 ? 4 : 16;
  const hex = (toBigInt(cidr) + offset).toString(16).padStart(length * 2, "0");
  return addressFromBytes(Buffer.from(hex, "hex"));
}

function toBigInt(address: Address): bigint {
  return BigInt(`0x${Buffer.from(addressBytes(address)).toString("hex")}`);
}

/**
 * Returns the assignment of the address at index `ordinal` in an IPAM block. Returns undefined if the address is free,
 * or was released recently and cannot be reused yet.
 */
export function assignmentAt({ block }: ParsedBlock, ordinal: number): AddressAssignment | undefined {
  const index = block.allocations[ordinal];
  const attribute = typeof index === "number" ? block.attributes[index] : undefined;
  if (attribute === undefined || isCoolingDown(attribute)) return undefined;
  return { handle: attribute.handle_id ?? "", attributes: new Map(Object.entries(attribute.secondary ?? {})) };
}

function isCoolingDown({ releasedAt }: BlockAttribute): boolean {
  return releasedAt !== undefined && releasedAt !== null && releasedAt !== "";
}

/** Frees the addresses that were released at least `cooldownSeconds` ago, and returns the resulting IPAM block. */
export function expireCooldowns(block: Block, cooldownSeconds: number, nowMs: number): Block {
  const expired = block.allocations.flatMap((index, ordinal) => {
    const attribute = typeof index === "number" ? block.attributes[index] : undefined;
    if (attribute === undefined || !isCoolingDown(attribute)) return [];
    const releasedAtMs = Date.parse(attribute.releasedAt ?? "");
    return nowMs - releasedAtMs >= cooldownSeconds * 1000 ? [ordinal] : [];
  });
  return expired.length === 0 ? block : withoutOwner(block, expired, 0, nowMs);
}

/** Returns a copy of the block with the address at `ordinal` assigned to `owner`, replacing any previous owner. */
export function withOwner(block: Block, ordinal: number, owner: HandleOwner): Block {
  const attribute: BlockAttribute = { handle_id: owner.handle, secondary: owner.attributes };
  const sequenceNumber = nextSequence(block.sequenceNumber ?? 0);
  return compact({
    ...block,
    allocations: block.allocations.with(ordinal, block.attributes.length),
    unallocated: block.unallocated.filter((free) => free !== ordinal),
    attributes: [...block.attributes, attribute],
    sequenceNumber,
    sequenceNumberForAllocation: { ...block.sequenceNumberForAllocation, [ordinal]: sequenceNumber },
  });
}

/** Returns a copy of the block with the given addresses released. They are free immediately if there is no cooldown. */
export function withoutOwner(block: Block, ordinals: readonly number[], cooldownSeconds: number, nowMs: number): Block {
  const released = new Set(ordinals);
  // An address that is cooling down refers to an attribute with the time of its release.
  const marker = cooldownSeconds === 0 ? null : block.attributes.length;
  const sequences = Object.entries(block.sequenceNumberForAllocation ?? {});
  return compact({
    ...block,
    allocations: block.allocations.map((allocation, ordinal) => (released.has(ordinal) ? marker : allocation)),
    // Append to the free list, so that released addresses are reused last.
    ...(marker === null
      ? { unallocated: [...block.unallocated, ...ordinals] }
      : { attributes: [...block.attributes, { releasedAt: new Date(nowMs).toISOString() }] }),
    sequenceNumber: nextSequence(block.sequenceNumber ?? 0),
    sequenceNumberForAllocation: Object.fromEntries(sequences.filter(([ordinal]) => !released.has(Number(ordinal)))),
  });
}

/** Returns the ordinals of the addresses assigned to a handle. */
export function ordinalsOf(parsed: ParsedBlock, handle: string): readonly number[] {
  return parsed.block.allocations.flatMap((_, ordinal) =>
    assignmentAt(parsed, ordinal)?.handle === handle ? [ordinal] : [],
  );
}

/** Removes unreferenced attributes from a block and renumbers the remaining references. */
function compact(block: Block): Block {
  const used = [...new Set(block.allocations.filter((index) => index !== null))].sort((a, b) => a - b);
  const newIndexes = new Map(used.map((index, newIndex) => [index, newIndex]));
  return {
    ...block,
    allocations: block.allocations.map((index) => (index === null ? null : (newIndexes.get(index) ?? null))),
    attributes: block.attributes.filter((_, index) => newIndexes.has(index)),
  };
}

/**
 * Returns the next larger block sequence number that a double can represent. Sequence numbers start at the Unix time in
 * nanoseconds, where doubles are 256 apart and adding 1 has no effect. The result also exceeds any stored value that
 * was rounded down during parsing.
 */
export function nextSequence(sequence: number): number {
  if (sequence < Number.MAX_SAFE_INTEGER) return sequence + 1;
  return sequence + 2 ** (Math.floor(Math.log2(sequence)) - 52);
}
