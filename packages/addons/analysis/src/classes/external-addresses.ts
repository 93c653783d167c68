import { must } from "@bulrush/base";
import type { DataplaneState } from "@bulrush/calc";
import {
  type Address,
  type Cidr,
  compareCidrs,
  containsAddress,
  containsCidr,
  type Family,
  formatAddress,
  lastAddress,
  parseAddress,
  parseCidr,
} from "@bulrush/ip";
import { hostEndpointNode } from "@bulrush/verdict";
import type { AddressMemberships } from "./address-memberships.ts";

/** A CIDR that a rule or IP set mentions. Its own addresses are those that no child contains. */
export interface AddressBlock {
  readonly cidr: Cidr;
  readonly parent: AddressBlock | undefined;
  /** The largest mentioned CIDRs inside this one, in address order. */
  readonly children: AddressBlock[];
  /** One of the block's own addresses. Undefined if it has none, or if all of them belong to endpoints. */
  sample: Address | undefined;
}

/** Addresses that belong to no endpoint and that every rule treats alike: the own addresses of `blocks`. */
export interface ExternalClass {
  /** The address that represents the class. It belongs to the first block. */
  readonly address: Address;
  readonly blocks: readonly [AddressBlock, ...AddressBlock[]];
}

/** Preferred samples of the addresses that no rule mentions: documentation ranges (RFC 5737, RFC 3849). */
const PREFERRED_SAMPLES = ["203.0.113.7", "198.51.100.7", "192.0.2.7", "2001:db8::7", "2001:db8:ffff::7"].map((text) =>
  must(parseAddress(text), text),
);

/**
 * Partitions the addresses of both IP versions that belong to no endpoint. The classes are in address order.
 *
 * @param nodes Addresses that represent only the blocks that have no other address.
 */
export function classifyExternal(
  states: readonly DataplaneState[],
  memberships: AddressMemberships,
  nodes: ReadonlySet<string> = new Set(),
): readonly ExternalClass[] {
  const known = new Set(states.flatMap((state) => [...endpointAddresses(state)]));
  const listed = [...memberships.addresses].filter((text) => !known.has(text));
  const cidrs = [
    ...["0.0.0.0/0", "::/0", ...listed].flatMap((text) => parseCidr(text) ?? []),
    ...memberships.networks.filter(({ prefixLength }) => prefixLength > 0),
  ];
  const blocks: AddressBlock[] = [];
  for (const cidr of cidrs.sort(compareCidrs)) {
    let parent = blocks.at(-1);
    while (parent !== undefined && !containsCidr(parent.cidr, cidr)) parent = parent.parent;
    const block: AddressBlock = { cidr, parent, children: [], sample: undefined };
    parent?.children.push(block);
    blocks.push(block);
  }
  const classes = new Map<string, { address: Address; blocks: [AddressBlock, ...AddressBlock[]] }>();
  for (const block of blocks) {
    const free = () => ownAddresses(block).filter((address) => !known.has(formatAddress(address)));
    const ordinary = free().find((address) => !nodes.has(formatAddress(address)));
    block.sample = ordinary ?? free().next().value;
    if (block.sample === undefined) continue;
    const key = `${memberships.keyOf(block.sample)} ${ordinary === undefined}`;
    const existing = classes.get(key);
    if (existing === undefined) classes.set(key, { address: block.sample, blocks: [block] });
    else existing.blocks.push(block);
  }
  return [...classes.values()];
}

/** Yields the addresses of workloads and host endpoints, and of the nodes that have host endpoints. */
function* endpointAddresses(state: DataplaneState): Generator<string> {
  const bare = (net: string): string => net.split("/")[0] ?? "";
  for (const { endpoint } of state.workloadEndpoints.values())
    yield* [...endpoint.ipv4_nets, ...endpoint.ipv6_nets].map(bare);
  for (const [id, endpoint] of state.hostEndpoints) {
    const node = state.hostMetadata.get(hostEndpointNode(id));
    yield* [...endpoint.expected_ipv4_addrs, ...endpoint.expected_ipv6_addrs];
    if (node !== undefined) yield* [node.ipv4_addr, node.ipv6_addr, ...(node.other_addrs ?? [])].map(bare);
  }
}

function* ownAddresses({ cidr, children }: AddressBlock): Generator<Address> {
  if (cidr.prefixLength === 0)
    yield* PREFERRED_SAMPLES.filter(
      (address) => containsAddress(cidr, address) && !children.some((child) => containsAddress(child.cidr, address)),
    );
  let next = toNumber(cidr);
  for (const child of children) {
    for (const end = toNumber(child.cidr); next < end; next++) yield toAddress(next, cidr.family);
    next = toNumber(lastAddress(child.cidr)) + 1n;
  }
  for (const last = toNumber(lastAddress(cidr)); next <= last; next++) yield toAddress(next, cidr.family);
}

function toNumber({ words }: Address): bigint {
  return words.reduce((sum, word) => (sum << 32n) | BigInt(word >>> 0), 0n);
}

function toAddress(number: bigint, family: Family): Address {
  const shifts = family === 4 ? [0n] : [96n, 64n, 32n, 0n];
  return { family, words: shifts.map((shift) => Number((number >> shift) & 0xffff_ffffn)) };
}
