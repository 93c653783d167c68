import { type Exhaustive, getOrInsert } from "@bulrush/base";
import { type Cidr, compareCidrs, containsCidr, formatCidr, outermostCidrs, parseCidr } from "@bulrush/ip";
import type { EntityRule } from "@bulrush/model";
import { entitySelector } from "../item/selector.ts";

/** The peer of a converted rule. Only conversion sets `nodeSelector`: the schemas of Calico policies reject it. */
export type RulePeer = Pick<EntityRule, "selector" | "namespaceSelector" | "nets" | "notNets" | "domains"> & {
  readonly nodeSelector?: string;
};
type MergedPeer = Exhaustive<RulePeer, "selector, namespaceSelector, nets, notNets, domains, nodeSelector">;

/**
 * Maximum length of a selector that merges several policy peers: half of the selector parser's limit. Peers that would
 * need a longer selector stay separate.
 */
const MAX_UNION_LENGTH = 524_288;

/**
 * Merges a rule's IP block peers and its selector peers. The result matches the same traffic, and its number of CIDRs
 * and selector terms is linear in the input.
 * @param namespace The policy's namespace. Empty for cluster-scoped policies.
 */
export function mergePeers(peers: readonly MergedPeer[], namespace: string): RulePeer[] {
  const { blocks = [], names = [], nodes = [], pods = [] } = Object.groupBy(peers, kindOf);
  return [...mergeBlocks(blocks), ...mergeSelectors(pods, namespace), ...mergeNodes(nodes), ...mergeNames(names)];
}

function kindOf({ domains, nets, nodeSelector }: RulePeer): "blocks" | "names" | "nodes" | "pods" {
  if (domains) return "names";
  if (nodeSelector) return "nodes";
  return nets ? "blocks" : "pods";
}

function mergeNames(peers: readonly RulePeer[]): readonly RulePeer[] {
  return peers.length < 2 ? peers : [{ domains: peers.flatMap((peer) => peer.domains ?? []) }];
}

function mergeNodes(peers: readonly RulePeer[]): readonly RulePeer[] {
  const nodeSelector = [...new Set(peers.map((peer) => `(${peer.nodeSelector})`))].join(" || ");
  return peers.length < 2 || nodeSelector.length > MAX_UNION_LENGTH ? peers : [{ nodeSelector }];
}

function mergeSelectors(peers: readonly EntityRule[], namespace: string): readonly EntityRule[] {
  const [first] = peers;
  if (first === undefined || peers.length === 1) return peers;
  const sameScope = peers.every((peer) => peer.namespaceSelector === first.namespaceSelector);
  const terms = new Set(peers.map((peer) => `(${sameScope ? peer.selector : entitySelector(peer, namespace)})`));
  const selector = [...terms].join(" || ");
  if (selector.length > MAX_UNION_LENGTH) return peers;
  if (sameScope) return [{ ...first, selector }];
  // Each term of the merged selector already says which namespaces the peer pods are in. Without a namespaceSelector of
  // `all()`, the rule would match only peers in the policy's own namespace.
  return [namespace === "" ? { selector } : { selector, namespaceSelector: "all()" }];
}

/**
 * Merges the `ipBlock` peers of a Kubernetes policy rule. An `except` CIDR applies only to its own `ipBlock`, so
 * another `ipBlock` can include part of that CIDR again.
 *
 * The result has one peer per IP family and nesting level. The first peer has the outermost networks and their
 * exceptions, the second has the networks inside those exceptions, and so on. Subtracting the exceptions from the
 * networks instead could produce 128 CIDRs per exception.
 */
function mergeBlocks(blocks: readonly EntityRule[]): EntityRule[] {
  const merged = new Map<string, { nets: string[]; notNets: string[] }>();
  const ancestors: { cidr: Cidr; coverage: number; level: number }[] = [];
  for (const { cidr, change } of coverageChanges(blocks)) {
    ancestors.length = ancestors.findLastIndex((ancestor) => containsCidr(ancestor.cidr, cidr)) + 1;
    const parent = ancestors.at(-1) ?? { coverage: 0, level: 0 };
    const coverage = parent.coverage + change;
    const opens = parent.coverage === 0 && coverage > 0;
    const closes = parent.coverage > 0 && coverage === 0;
    const level = parent.level + (opens ? 1 : 0);
    ancestors.push({ cidr, coverage, level });
    if (!opens && !closes) continue;
    const key = `${cidr.family}/${level}`;
    const peer = getOrInsert(merged, key, () => ({ nets: [], notNets: [] }));
    (opens ? peer.nets : peer.notNets).push(formatCidr(cidr));
  }
  return [...merged.values()];
}

/**
 * Returns each distinct CIDR of the ipBlock peers, enclosing CIDRs first. `change` is the number of ipBlocks that
 * include the CIDR minus the number that exclude it.
 */
function coverageChanges(blocks: readonly EntityRule[]): { cidr: Cidr; change: number }[] {
  const changes = new Map<string, { cidr: Cidr; change: number }>();
  const add = (cidr: Cidr, change: number): void => {
    const key = formatCidr(cidr);
    changes.set(key, { cidr, change: change + (changes.get(key)?.change ?? 0) });
  };
  for (const { nets = [], notNets = [] } of blocks) {
    for (const cidr of outermost(nets)) add(cidr, 1);
    for (const cidr of outermost(notNets)) add(cidr, -1);
  }
  return [...changes.values()].sort((a, b) => compareCidrs(a.cidr, b.cidr));
}

function outermost(nets: readonly string[]): Cidr[] {
  return outermostCidrs(nets.flatMap((net) => parseCidr(net) ?? []));
}
