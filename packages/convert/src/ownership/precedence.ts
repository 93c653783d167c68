/** The rules of docs/reference/address-ownership.md, as pure functions. */
import { minOf } from "@bulrush/base";
import type { Update } from "@bulrush/model";
import type { Use } from "./claims.ts";

/** A key-value pair that has claims. */
export interface Claimant {
  /** The pair as the datastore has it. */
  update: Update;
  /** The node that hosts the object, or "" for an IPAM block without affinity. */
  readonly node: string;
  /** Identifies the node or workload that would own the addresses. Claims of one owner do not conflict. */
  readonly owner: string;
  /** Infinity if unknown. */
  readonly createdAtMs: number;
  claims: readonly Claim[];
}

export type Outcome =
  | "granted"
  /** Granted, but another node reports the address too. */
  | "shared"
  /** Allocated to another node, but granted while it is not in use there. */
  | "tolerated"
  /** A stronger or older claim won. */
  | "lost"
  /** An equal claim exists, and neither is granted. */
  | "tied"
  /** The address is allocated to another node. */
  | "foreign"
  /** The use requires an allocation, and there is none. */
  | "unallocated"
  | "invalid";

export interface Claim {
  readonly claimant: Claimant;
  readonly use: Use;
  /** See `ClaimFilter`. */
  readonly text: string;
  /** A higher rank wins. Undefined if the claimant may not own the address at all. */
  rank: number | undefined;
  /** The node to which the address is allocated, if any. */
  allocatedTo: string | undefined;
  /** True if the address is in a pod CIDR of the claimant's node. */
  isInPodCidr: boolean;
  outcome: Outcome;
  /** The other party of the outcomes "shared", "lost" and "tied". */
  rival: Claimant | undefined;
}

export function isGranted({ outcome }: Claim): boolean {
  return outcome === "granted" || outcome === "shared" || outcome === "tolerated";
}

export function isStatusOfPod({ use }: Claim): boolean {
  return use === "pod" || use === "terminating-pod";
}

function isForeign({ allocatedTo, claimant }: Claim): boolean {
  return allocatedTo !== undefined && allocatedTo !== claimant.node;
}

/** The rank of each use, by whether the address is allocated to the claimant's node, to no node, or to another node. */
const RANKS: Readonly<Partial<Record<Use, readonly [own: number, unallocated?: number, foreign?: number]>>> = {
  tunnel: [12],
  pod: [11, 9],
  // A range that covers a node's address must not cut that node off, so the node loses only to an actual use.
  node: [10, 10, 2],
  "terminating-pod": [8, 8],
  declared: [7, 7, 7],
  "node-annotation": [5, 5],
  "node-secondary": [5, 5],
  mac: [5, 5],
  "wireguard-key": [5, 5],
  gateway: [4],
  "pod-annotation": [3, 3],
  early: [3, 3],
};
/** The ranks of a node's addresses in a range that covers the nodes' own subnet, which is then the party at fault. */
const NODE_SUBNET_RANKS: Readonly<Partial<Record<Use, number>>> = { node: 14, "node-annotation": 13 };
const UNMANAGED_TUNNEL_RANK = 6;

/** All equal claimants keep these, because a replaced machine can have the address of a Node that is not deleted yet. */
const NODE_USES: ReadonlySet<Use> = new Set(["node", "node-annotation", "node-secondary"]);
/** The unspecified, multicast and broadcast addresses, as canonical CIDRs. */
const NOT_UNICAST = /^(0\.0\.0\.0\/|22[4-9]\.|23\d\.|255\.255\.255\.255\/|::\/|ff[0-9a-f]{2}:)/;
/** Uses for which age is no evidence, because the value can be written at any time. */
const ANNOTATED_USES: ReadonlySet<Use> = new Set(["pod-annotation", "early"]);

/** Facts about an address that only some ranks depend on. */
export interface Surroundings {
  /** Returns whether the address is in an IP pool without IPAM blocks. */
  isInUnmanagedPool(): boolean;
  /** Returns whether at least two nodes have their primary address in the address's /24 or /64. */
  isInNodeSubnet(): boolean;
}

/** Returns the rank of a claim whose `allocatedTo` and `isInPodCidr` are current. */
export function rankOf(claim: Claim, surroundings: Surroundings): number | undefined {
  const { allocatedTo, claimant, isInPodCidr, use } = claim;
  if (use === "early" && !isInPodCidr) return undefined;
  if (isInvalid(claim)) return undefined;
  if (use in NODE_SUBNET_RANKS && allocatedTo !== undefined && surroundings.isInNodeSubnet())
    return NODE_SUBNET_RANKS[use];
  if (use === "tunnel" && allocatedTo === undefined && surroundings.isInUnmanagedPool()) return UNMANAGED_TUNNEL_RANK;
  return RANKS[use]?.[allocatedTo === claimant.node ? 0 : allocatedTo === undefined ? 1 : 2];
}

function isInvalid({ text, use }: Claim): boolean {
  if (use !== "mac") return NODE_USES.has(use) && NOT_UNICAST.test(text);
  // In a VXLAN device's forwarding table, the zero address stands for every unknown destination.
  return text === "00:00:00:00:00:00" || Number.parseInt(text.slice(0, 2), 16) % 2 === 1;
}

/** Passes the outcome of each of the ranked claims to one address to `decide`. Takes linear time. */
export function contest(
  claims: readonly Claim[],
  decide: (claim: Claim, outcome: Outcome, rival?: Claimant) => void,
): void {
  const [only] = claims;
  // Nearly every address has one claim, from the node that may have it.
  if (claims.length === 1 && only?.rank !== undefined && !isForeign(only)) return decide(only, "granted");
  const podNodes = new Set(claims.filter(isStatusOfPod).map(({ claimant }) => claimant.node));
  // Some cloud providers list the addresses of a node's pods among its own.
  const standsAside = ({ claimant, use }: Claim): boolean => NODE_USES.has(use) && podNodes.has(claimant.node);
  const contenders = claims.filter((claim) => claim.rank !== undefined && !standsAside(claim));
  const topRank = contenders.reduce((top, { rank = 0 }) => Math.max(top, rank), 0);
  const strongest = contenders.filter(({ rank }) => rank === topRank);
  const isShared = strongest.some(({ use }) => NODE_USES.has(use) || use === "declared");
  const finalists = (isShared ? strongest : oldestOf(strongest)).map(({ claimant }) => claimant);
  const owners = new Set(finalists.map(({ owner }) => owner));
  const nodes = new Set(finalists.map(({ node }) => node));
  const [first] = finalists;
  const second = finalists.find(({ owner }) => owner !== first?.owner);
  for (const claim of claims) {
    const { claimant, rank, use } = claim;
    const rival = claimant.owner === first?.owner ? second : first;
    if (rank === undefined) decide(claim, isInvalid(claim) ? "invalid" : isForeign(claim) ? "foreign" : "unallocated");
    else if (use === "declared" || (standsAside(claim) && (first === undefined || nodes.has(claimant.node))))
      decide(claim, "granted");
    else if (!owners.has(claimant.owner)) decide(claim, "lost", rival);
    else if (rival !== undefined) decide(claim, isShared ? "shared" : "tied", rival);
    else decide(claim, isForeign(claim) && NODE_USES.has(use) ? "tolerated" : "granted");
  }
}

/** Returns the oldest of equally ranked claims, and those that its age does not rule out. */
function oldestOf(claims: readonly Claim[]): readonly Claim[] {
  if (claims.some(({ use }) => ANNOTATED_USES.has(use))) return claims;
  const oldestMs = minOf(claims.map(({ claimant }) => claimant.createdAtMs));
  // The pods of a rebooted node exchange addresses, whatever their age.
  const nodes = new Set(claims.flatMap(({ claimant }) => (claimant.createdAtMs === oldestMs ? claimant.node : [])));
  return claims.filter(({ claimant }) => nodes.has(claimant.node));
}
