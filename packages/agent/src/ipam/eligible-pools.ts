import { compareStrings } from "@bulrush/base";
import { type Cidr, parseCidr, maxPrefixLength } from "@bulrush/ip";
import { isObject, type NodeResource, type Resource } from "@bulrush/model";
import { tryParseSelector } from "@bulrush/selector";
import { DESCRIPTORS, type AddressedTunnel } from "./tunnel-kind.ts";

/** The IPPool fields that address allocation uses. */
export interface AddressPool {
  readonly name: string;
  readonly cidr: Cidr;
  /** Prefix length of the pool's blocks. It is at least the pool's own prefix length. */
  readonly blockSize: number;
}

/** Parses an IPPool. Returns undefined if its CIDR or block size is invalid. */
export function parsePool({ metadata, spec }: Resource): AddressPool | undefined {
  if (!isObject(spec) || typeof spec["cidr"] !== "string") return undefined;
  const cidr = parseCidr(spec["cidr"]);
  if (cidr === undefined) return undefined;
  const max = maxPrefixLength(cidr.family);
  const { blockSize = cidr.family === 4 ? 26 : 122 } = spec;
  if (typeof blockSize !== "number" || !Number.isInteger(blockSize)) return undefined;
  // A block of more than 65,536 addresses would take megabytes to store.
  if (blockSize < cidr.prefixLength || blockSize > max || max - blockSize > 16) return undefined;
  return { name: metadata.name, cidr, blockSize };
}

const ENABLED_MODES: ReadonlySet<unknown> = new Set(["Always", "CrossSubnet"]);

/**
 * Returns the pools that can supply a tunnel device's address, sorted by name. A pool must be valid and enabled, allow
 * tunnel use, select the node, and match the device's IP family and encapsulation.
 */
export function eligiblePools(
  kind: AddressedTunnel,
  node: NodeResource,
  pools: readonly Resource[],
): readonly AddressPool[] {
  const { family, mode } = DESCRIPTORS[kind];
  const publicKey = family === 6 ? node.status?.wireguardPublicKeyV6 : node.status?.wireguardPublicKey;
  if (mode === undefined && !publicKey) return [];
  const labels = new Map(Object.entries(node.metadata.labels ?? {}));
  // Pools come from the datastore unvalidated, so check the type of each field.
  const isEligible = ({ metadata, spec }: Resource): boolean => {
    if (!isObject(spec) || (metadata.deletionTimestamp ?? "") !== "") return false;
    const { disabled, allowedUses, nodeSelector } = spec;
    if (disabled === true || (mode !== undefined && !ENABLED_MODES.has(spec[mode]))) return false;
    if (Array.isArray(allowedUses) && allowedUses.length > 0 && !allowedUses.includes("Tunnel")) return false;
    if (nodeSelector === undefined || nodeSelector === null) return true;
    const parsed = typeof nodeSelector === "string" ? tryParseSelector(nodeSelector) : undefined;
    return parsed?.ok === true && parsed.selector.evaluate(labels);
  };
  return pools
    .filter(isEligible)
    .flatMap((pool) => parsePool(pool) ?? [])
    .filter(({ cidr }) => cidr.family === family)
    .sort((a, b) => compareStrings(a.name, b.name));
}
