import { compareStrings, putRecent } from "@bulrush/base";
import {
  computeConnectivity,
  type Connection,
  type Connectivity,
  isAllTraffic,
  type Peer,
  trafficText,
  unionOf,
} from "@bulrush/analysis";
import type { Explainer } from "@bulrush/verdict";
import type { DeniedFlowView } from "@bulrush/proto/admin";
import { formatCount } from "../data/format.ts";
import { allowedConnections, deniedConnection } from "./map-connections.ts";
import type { MapConnection, MapEdge, MapNode, MapQuery, MapView } from "./map-view.ts";

/** The number of namespaces and workloads on a map. This also bounds its edges. */
const MAX_NODES = 20;
const MAX_CONNECTIONS_PER_EDGE = 100;
const LIMITS = { maxSteps: 1_000_000, maxConnections: 30_000 } as const;
const MAX_CACHED_RESULTS = 4;

const EXTERNAL: MapNode = { id: "group:external", kind: "group", name: "External" };
const HOSTS: MapNode = { id: "group:hosts", kind: "group", name: "Host endpoints" };
const OTHERS = {
  namespace: { id: "group:namespaces", kind: "group", name: "Other namespaces" },
  workload: { id: "group:workloads", kind: "group", name: "Other workloads" },
} as const;

/** Connections between two nodes, before the nodes that do not fit are merged. */
interface Link {
  readonly kind: MapEdge["kind"];
  readonly source: MapNode;
  readonly target: MapNode;
  readonly connections: readonly MapConnection[];
  /** Absent for a denied flow. */
  readonly traffic?: Connection["traffic"];
}

/** The nodes and links of one namespace, or of the cluster. */
interface Scope extends Pick<Connectivity, "incomplete"> {
  readonly nodes: readonly MapNode[];
  readonly links: readonly Link[];
}

/**
 * Builds bounded maps from the connections that policy allows and the flows that agents have denied. The explainer must
 * not be updated afterward.
 */
export class ConnectivityMap {
  readonly #explainer: Explainer;
  /** Recent results, least recently used first. Denied flows change often, but what policy allows does not. */
  readonly #cache = new Map<string, Scope>();

  constructor(explainer: Explainer) {
    this.#explainer = explainer;
  }

  view({ namespace, search, denied }: MapQuery): MapView {
    const terms = search.toLowerCase().split(/\s+/).filter(Boolean);
    const isMatch = ({ name }: MapNode): boolean =>
      terms.length === 0 || terms.some((term) => name.toLowerCase().includes(term));
    const deniedLinks = this.#deniedLinks(denied, namespace);
    const linksOf = (scope: Scope): Link[] =>
      [...deniedLinks, ...scope.links].filter(({ source, target }) => isMatch(source) || isMatch(target));
    let allowed = this.#allowed(namespace, namespace === "" ? undefined : [namespace]);
    const ranked = rankNodes(allowed.nodes.filter(isMatch), linksOf(allowed), isMatch);
    const shown = ranked.slice(0, MAX_NODES);
    const omissions: string[] = [];
    if (ranked.length > shown.length) {
      const noun = namespace === "" ? "namespaces" : "workloads and namespaces";
      omissions.push(
        `Showing ${shown.length} of ${formatCount(ranked.length)} ${noun}; the others are grouped. Search to find them.`,
      );
      // If the whole cluster is too large, spend the effort on the namespaces that are shown.
      if (namespace === "" && allowed.incomplete.length > 0) {
        allowed = this.#allowed("", shown.map(({ name }) => name).sort(compareStrings));
        omissions.push(
          "Allowed edges of the grouped namespaces are listed only if they involve a namespace that is shown.",
        );
      }
    }
    if (allowed.incomplete.length > 0)
      omissions.push(`Some allowed edges are missing: ${allowed.incomplete.join("; ")}.`);
    const edges = mergeLinks(linksOf(allowed), new Set(shown.map(({ id }) => id)));
    return { nodes: distinct([...shown, ...edges.flatMap(endsOf)]).sort(compareIds), edges, omissions };
  }

  /** Returns what policy allows to and from `namespaces`, with the namespace `expanded` split into its workloads. */
  #allowed(expanded: string, namespaces: readonly string[] | undefined): Scope {
    const key = JSON.stringify([expanded, namespaces]);
    const scope = this.#cache.get(key) ?? this.#compute(expanded, namespaces);
    putRecent(this.#cache, key, scope, MAX_CACHED_RESULTS);
    return scope;
  }

  #compute(expanded: string, namespaces: readonly string[] | undefined): Scope {
    const { peers, connections, incomplete } = computeConnectivity(this.#explainer, {
      ...LIMITS,
      ...(namespaces && { namespaces }),
      groupBy: expanded === "" ? "namespace" : "other-namespaces",
    });
    const nodes = new Map(peers.map((peer) => [peer.id, nodeOfPeer(peer)]));
    const links = connections.map(
      (connection): Link => ({
        kind: "allowed",
        source: nodes.get(connection.from) ?? EXTERNAL,
        target: nodes.get(connection.to) ?? EXTERNAL,
        connections: allowedConnections(connection),
        traffic: connection.traffic,
      }),
    );
    return { nodes: [...nodes.values()], links, incomplete };
  }

  /** Returns a link for each denied flow, newest first. If a namespace is expanded, the flow must have an end in it. */
  #deniedLinks(flows: readonly DeniedFlowView[], expanded: string): readonly Link[] {
    const nodeOf = ({ namespace, name }: DeniedFlowView["source"]): MapNode => {
      if (name === null) return EXTERNAL;
      if (namespace === null) return HOSTS;
      if (namespace !== expanded) return node("namespace", namespace);
      // A pod that is newer than the snapshot stands for itself.
      const [endpoint] = this.#explainer.state.endpointsOfWorkload(`${namespace}/${name}`);
      return node(
        "workload",
        endpoint === undefined ? name : this.#explainer.ownerOf(endpoint.id).slice(namespace.length + 1),
      );
    };
    return flows
      .filter(({ verdict }) => verdict === "deny")
      .filter(
        ({ source, destination }) =>
          expanded === "" || source.namespace === expanded || destination.namespace === expanded,
      )
      .map(
        (flow): Link => ({
          kind: "denied",
          source: nodeOf(flow.source),
          target: nodeOf(flow.destination),
          connections: [deniedConnection(flow)],
        }),
      )
      .reverse();
  }
}

function node(kind: MapNode["kind"], name: string): MapNode {
  return { id: `${kind}:${name}`, kind, name };
}

function nodeOfPeer({ id, kind, workload }: Peer): MapNode {
  if (kind === "namespace" || kind === "workload") return node(kind, workload ?? id);
  return kind === "host" ? HOSTS : EXTERNAL;
}

/** Returns the namespaces and workloads, with search matches first, then ends of denied flows, then workloads. */
function rankNodes(nodes: readonly MapNode[], links: readonly Link[], isMatch: (node: MapNode) => boolean): MapNode[] {
  const denied = new Set(links.flatMap((link) => (link.kind === "denied" ? [link.source.id, link.target.id] : [])));
  const ends = links.flatMap(endsOf);
  const rankOf = (each: MapNode): number =>
    4 * Number(isMatch(each)) + 2 * Number(denied.has(each.id)) + Number(each.kind === "workload");
  return distinct([...nodes, ...ends])
    .filter(({ kind }) => kind !== "group")
    .sort((a, b) => rankOf(b) - rankOf(a) || compareIds(a, b));
}

/** Merges links into one edge per kind and pair of nodes. A node that is not shown is replaced by its group. */
function mergeLinks(links: readonly Link[], shown: ReadonlySet<string>): readonly MapEdge[] {
  const place = (each: MapNode): MapNode => (each.kind === "group" || shown.has(each.id) ? each : OTHERS[each.kind]);
  const groups = Map.groupBy(links, ({ kind, source, target }) => `${kind} ${place(source).id} ${place(target).id}`);
  return [...groups]
    .map(([id, members]): MapEdge => {
      const { kind, source, target } = members[0] as Link;
      const connections = members.flatMap((link) => link.connections);
      const traffic = unionOf([...new Set(members.flatMap((link) => link.traffic ?? []))]);
      return {
        id,
        kind,
        source: place(source),
        target: place(target),
        ports:
          kind === "allowed"
            ? trafficText(traffic).split("; ")
            : [...new Set(connections.map(({ ports }) => ports))].sort(compareStrings),
        isOpen: isAllTraffic(traffic),
        connections: connections.slice(0, MAX_CONNECTIONS_PER_EDGE),
        total: connections.length,
      };
    })
    .sort((a, b) => compareStrings(b.kind, a.kind) || compareIds(a, b));
}

function endsOf({ source, target }: Pick<Link, "source" | "target">): MapNode[] {
  return [source, target];
}

function distinct(nodes: readonly MapNode[]): MapNode[] {
  return [...new Map(nodes.map((each) => [each.id, each])).values()];
}

function compareIds(a: { readonly id: string }, b: { readonly id: string }): number {
  return compareStrings(a.id, b.id);
}
