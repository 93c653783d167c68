import { type Direction, type Port, RULE_COUNT_ANNOTATIONS, type RuleSpec } from "@bulrush/model";
import { mergePeers, type RulePeer } from "./merge-peers.ts";

/** A numeric port range, both ends included, or the name of a port. */
export type KubernetesPort = readonly [low: number, high: number] | string;

export interface PortMatch {
  /** The protocol name, or empty to match any protocol. */
  readonly protocol: string;
  /** The port to match, or undefined for all ports of the protocol. */
  readonly port: KubernetesPort | undefined;
}

/**
 * Returns true if a Kubernetes policy rule is so large that its peers must be merged, to keep the converted size
 * linear. The peers of a small rule stay separate, so that each has its own counter and shares its IP set with other
 * policies.
 */
export function mergesPeers(peers: number, ports: number): boolean {
  return peers > 8 || (peers > 1 && peers * ports > 64);
}

/**
 * Expands a Kubernetes rule to one v3 rule for each protocol and peer, sorted by protocol. A v3 rule has one protocol,
 * and all of its conditions must hold. An empty list of peers or ports matches everything. See {@link mergesPeers}.
 * @param namespace The policy's namespace. Empty for cluster-scoped policies.
 */
export function expandRule(
  base: RuleSpec,
  direction: Direction,
  { peers, matches }: { readonly peers: readonly RulePeer[]; readonly matches: readonly PortMatch[] },
  namespace = "",
): RuleSpec[] {
  const merged = mergesPeers(peers.length, matches.length) ? mergePeers(peers, namespace) : peers;
  const byProtocol = Map.groupBy(matches, ({ protocol }) => protocol);
  const protocols = matches.length > 0 ? [...byProtocol.keys()].sort() : [""];
  return protocols.flatMap((protocol) => {
    const ports = byProtocol.get(protocol)?.map(({ port }) => port);
    const destination = ports?.every((port) => port !== undefined) ? { ports: mergePorts(ports) } : {};
    const rule = protocol === "" ? base : { ...base, protocol };
    return (peers.length > 0 ? merged : [{}]).map((peer) =>
      direction === "ingress"
        ? { ...rule, source: peer, destination }
        : { ...rule, destination: { ...peer, ...destination } },
    );
  });
}

/** The rules of a converted Kubernetes policy. The schemas of Calico policies reject `annotations`. */
export interface ExpandedRules extends Record<Direction, RuleSpec[]> {
  readonly annotations?: ReadonlyMap<string, string>;
}

/** Concatenates the expansions of a policy's rules, and records their lengths in {@link RULE_COUNT_ANNOTATIONS}. */
export function joinRules(expansions: Record<Direction, readonly RuleSpec[][]>): ExpandedRules {
  const counts = (["egress", "ingress"] as const)
    .filter((direction) => expansions[direction].some(({ length }) => length !== 1))
    .map(
      (direction) =>
        [RULE_COUNT_ANNOTATIONS[direction], expansions[direction].map(({ length }) => length).join()] as const,
    );
  return {
    ingress: expansions.ingress.flat(),
    egress: expansions.egress.flat(),
    ...(counts.length > 0 && { annotations: new Map(counts) }),
  };
}

/**
 * Deduplicates ports and merges adjacent or overlapping ranges. Returns named ports first, in input order, followed by
 * numeric ports in ascending order.
 */
export function mergePorts(ports: readonly KubernetesPort[]): Port[] {
  const out: Port[] = [...new Set(ports.filter((port) => typeof port === "string"))];
  const ranges = ports.filter((port) => typeof port !== "string").sort((a, b) => a[0] - b[0]);
  let [low, high] = ranges[0] ?? [0, 0];
  for (const range of ranges) {
    if (range[0] > high + 1) {
      out.push(portSpec(low, high));
      [low, high] = range;
    } else if (range[1] > high) high = range[1];
  }
  if (ranges.length > 0) out.push(portSpec(low, high));
  return out;
}

function portSpec(low: number, high: number): Port {
  return low === high ? low : `${low}:${high}`;
}
