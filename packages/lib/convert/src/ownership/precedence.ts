/**
 * Several objects can claim one address, by accident or to impersonate its owner. This module ranks the claims. It has
 * the rules of docs/reference/address-ownership.md, as a table and pure functions.
 */
import { minOf } from "@bulrush/base";
import type { Update } from "@bulrush/model";
import type { AddressUse } from "./claims.ts";

export interface Row {
  readonly uses: readonly AddressUse[];
  /** The nodes to which the address may be allocated: the claimant's own, none, or another. */
  readonly allocatedTo: readonly ("own" | "none" | "other")[];
  readonly onlyIf?: keyof RowConditions;
  /** The rule that picks the owner if the strongest claims of several owners are in this row. */
  readonly tie: "all" | "oldest" | "neither";
}

/**
 * The claims that count, from the strongest to the weakest. A claim is in the first row that matches it, and is ignored
 * if none does. A test compares this table with the one in the documentation.
 */
export const PRECEDENCE: readonly Row[] = [
  // A range that covers the nodes' own subnet is the party at fault.
  { uses: ["node"], allocatedTo: ["own", "other"], onlyIf: "isInNodeSubnet", tie: "all" },
  { uses: ["node-annotation"], allocatedTo: ["own", "other"], onlyIf: "isInNodeSubnet", tie: "all" },
  { uses: ["tunnel"], allocatedTo: ["own"], tie: "oldest" },
  { uses: ["pod"], allocatedTo: ["own"], tie: "oldest" },
  // A replaced machine can have the address of a Node that is not deleted yet, so both keep it.
  { uses: ["node"], allocatedTo: ["own", "none"], tie: "all" },
  { uses: ["pod"], allocatedTo: ["none"], tie: "oldest" },
  { uses: ["terminating-pod"], allocatedTo: ["own", "none"], tie: "oldest" },
  { uses: ["declared"], allocatedTo: ["own", "none", "other"], tie: "all" },
  { uses: ["tunnel"], allocatedTo: ["none"], onlyIf: "isInUnmanagedPool", tie: "oldest" },
  { uses: ["node-annotation", "node-secondary"], allocatedTo: ["own", "none"], tie: "all" },
  { uses: ["mac", "wireguard-key"], allocatedTo: ["none"], tie: "oldest" },
  { uses: ["gateway"], allocatedTo: ["own"], tie: "oldest" },
  // An annotation can be written at any time, so the age of its pod is no evidence.
  { uses: ["pod-annotation"], allocatedTo: ["own", "none"], tie: "neither" },
  { uses: ["early"], allocatedTo: ["own"], tie: "neither" },
  // A range that covers a node's address must not cut that node off, so the node loses only to an actual use.
  { uses: ["node"], allocatedTo: ["other"], tie: "all" },
  // Only the agent vouches for this claim, so it displaces no other kind.
  { uses: ["early"], allocatedTo: ["none"], onlyIf: "lacksPodCidrs", tie: "neither" },
];

/** Facts about an address and its claimants that only some rows depend on. */
export interface RowConditions {
  /** Returns whether the address is in an IP pool without IPAM blocks. */
  isInUnmanagedPool(): boolean;
  /** Returns whether at least two nodes have their primary address in the address's /24 or /64. */
  isInNodeSubnet(): boolean;
  /** Returns whether the claimant's node has no pod CIDRs, or pod CIDRs do not count in this cluster. */
  lacksPodCidrs(node: string): boolean;
}

/** Facts about the nodes of claimants. */
export interface Nodes {
  /** The nodes whose Node exists, and that Kubernetes does not call unreachable. */
  readonly liveNodes: Pick<ReadonlySet<string>, "has">;
  /** Returns whether the node's pods get allocated addresses: the node has a block, or pod CIDRs count. */
  hasAllocations(node: string): boolean;
}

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

export type ClaimOutcome =
  | "granted"
  /** Granted, but another node reports the address too. */
  | "shared"
  /** Allocated to another node, but granted while it is not in use there. */
  | "tolerated"
  /** A stronger or older claim won. */
  | "lost"
  /** The claimant's node is missing or unreachable, and a live pod has the address. */
  | "yielded"
  /** An equal claim exists, and neither is granted. */
  | "tied"
  /** An early address is in no row, but has no owner. The pod gets it once its status has it. */
  | "deferred"
  /** Any other claim that is in no row. */
  | "ignored";

export interface Claim {
  readonly claimant: Claimant;
  readonly use: AddressUse;
  /** See `ClaimFilter`. */
  readonly text: string;
  /** The claim's row in {@link PRECEDENCE}, if it has one. */
  row: Row | undefined;
  /** The node to which the address is allocated, if any. */
  allocatedTo: string | undefined;
  /** True if the address is in a pod CIDR of the claimant's node. */
  isInPodCidr: boolean;
  outcome: ClaimOutcome;
  /** The other party of the outcomes "shared", "lost", "yielded" and "tied". */
  rival: Claimant | undefined;
}

/** Receives the outcome of a claim, and must store it in the claim. */
export type Decide = (claim: Claim, outcome: ClaimOutcome, rival?: Claimant) => void;

export function isGranted({ outcome }: Claim): boolean {
  return outcome === "granted" || outcome === "shared" || outcome === "tolerated";
}

export function isStatusOfPod({ use }: Claim): boolean {
  return use === "pod" || use === "terminating-pod";
}

function isAddressOfNode({ use }: Claim): boolean {
  return use === "node" || use === "node-annotation" || use === "node-secondary";
}

function allocationOf({ allocatedTo, claimant }: Claim): Row["allocatedTo"][number] {
  if (allocatedTo === undefined) return "none";
  return allocatedTo === claimant.node ? "own" : "other";
}

/** The unspecified, multicast and broadcast addresses, as canonical CIDRs. */
const NOT_UNICAST = /^(0\.0\.0\.0\/|22[4-9]\.|23\d\.|255\.255\.255\.255\/|::\/|ff[0-9a-f]{2}:)/;

/** Returns whether a node claims an address or MAC address that no interface can have. */
export function isInvalid(claim: Claim): boolean {
  if (claim.use !== "mac") return isAddressOfNode(claim) && NOT_UNICAST.test(claim.text);
  // In a VXLAN device's forwarding table, the zero address stands for every unknown destination.
  if (claim.text === "00:00:00:00:00:00") return true;
  // The lowest bit of the first octet marks a multicast address.
  const firstOctet = Number.parseInt(claim.text.slice(0, 2), 16);
  return firstOctet % 2 === 1;
}

/** Returns the row of a claim whose `allocatedTo` is current. */
export function rowOf(claim: Claim, conditions: RowConditions): Row | undefined {
  if (isInvalid(claim)) return undefined;
  return PRECEDENCE.find(
    ({ uses, allocatedTo, onlyIf }) =>
      uses.includes(claim.use) &&
      allocatedTo.includes(allocationOf(claim)) &&
      (!onlyIf || conditions[onlyIf](claim.claimant.node)),
  );
}

/**
 * Returns whether a claim gives way to a live pod, whatever its row. The network may have reused the addresses of a
 * machine that is gone, while its objects remain for minutes.
 */
function yieldsToLivePod({ allocatedTo, claimant: { node }, use }: Claim, nodes: Nodes): boolean {
  if (allocatedTo !== undefined || nodes.liveNodes.has(node)) return false;
  // A pod with an allocated address never gets a node's address by accident. Taking the address from the node would
  // cut off that node's pods.
  const isProtectedNodeAddress = use === "node" && nodes.hasAllocations(node);
  return !isProtectedNodeAddress;
}

/** Decides all the claims to one address, whose rows must be current. Takes linear time. */
export function contest(claims: readonly Claim[], nodes: Nodes, decide: Decide): void {
  const [only] = claims;
  // Nearly every address has one claim, from the node that may have it.
  if (claims.length === 1 && only?.row !== undefined && allocationOf(only) !== "other") return decide(only, "granted");
  const pods = claims.filter(isStatusOfPod);
  const hasLivePod = pods.some(({ claimant, row }) => row !== undefined && nodes.liveNodes.has(claimant.node));
  const yields = (claim: Claim): boolean => hasLivePod && yieldsToLivePod(claim, nodes);
  // Some cloud providers list the addresses of a node's pods among its own.
  const podNodes = new Set(pods.map(({ claimant }) => claimant.node));
  const earlyClaims = claims.filter(({ row, use }) => use === "early" && row !== undefined);
  const earlyNodes = new Set(earlyClaims.map(({ claimant }) => claimant.node));
  const defersToOwnPod = (claim: Claim): boolean =>
    (isAddressOfNode(claim) && podNodes.has(claim.claimant.node)) ||
    (claim.use === "node-secondary" && earlyNodes.has(claim.claimant.node));

  const contenders = claims.filter((claim) => !yields(claim) && !defersToOwnPod(claim));
  const topRow = PRECEDENCE.find((row) => contenders.some((claim) => claim.row === row));
  const winners = topRow === undefined ? [] : winnersIn(topRow, contenders);
  const winningOwners = new Set(winners.map(({ owner }) => owner));
  const winningNodes = new Set(winners.map(({ node }) => node));
  const [first] = winners;
  const second = winners.find(({ owner }) => owner !== first?.owner);
  for (const claim of claims) {
    const { node, owner } = claim.claimant;
    const rival = owner === first?.owner ? second : first;
    const isUnowned = first === undefined && claim.allocatedTo === undefined;
    if (claim.row === undefined) decide(claim, claim.use === "early" && isUnowned ? "deferred" : "ignored");
    else if (claim.use === "declared") decide(claim, "granted");
    else if (yields(claim)) decide(claim, "yielded", rival);
    else if (defersToOwnPod(claim) && (first === undefined || winningNodes.has(node))) decide(claim, "granted");
    else if (!winningOwners.has(owner)) decide(claim, "lost", rival);
    else if (rival !== undefined) decide(claim, topRow?.tie === "all" ? "shared" : "tied", rival);
    else decide(claim, allocationOf(claim) === "other" ? "tolerated" : "granted");
  }
}

/** Returns the claimants in a row, or only the oldest if the row breaks ties by age. */
function winnersIn(row: Row, claims: readonly Claim[]): readonly Claimant[] {
  const claimants = claims.filter((claim) => claim.row === row).map(({ claimant }) => claimant);
  return row.tie === "oldest" ? oldestOf(claimants) : claimants;
}

/** Returns the oldest claimants, and the others on their nodes: the pods of a rebooted node exchange addresses. */
function oldestOf(claimants: readonly Claimant[]): readonly Claimant[] {
  const oldestMs = minOf(claimants.map(({ createdAtMs }) => createdAtMs));
  const oldest = claimants.filter(({ createdAtMs }) => createdAtMs === oldestMs);
  const nodes = new Set(oldest.map(({ node }) => node));
  return claimants.filter(({ node }) => nodes.has(node));
}
