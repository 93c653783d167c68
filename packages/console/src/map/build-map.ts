/** Turns traffic into boxes and edges. The result never depends on counts or times. */
import { compareStrings } from "@bulrush/base";
import { formatCount } from "../data/format.ts";
import { byUrgency, type Status, STATUSES } from "../flows/status.ts";
import type { End, MapLink } from "./links.ts";

export interface Box {
  readonly id: string;
  /** A `peer` is a workload of another namespace. */
  readonly kind: "workload" | "peer" | "namespace" | "outside";
  readonly name: string;
  /** The last line of text: a peer's namespace, or the ports on which a workload was reached. */
  readonly note: string;
  /** The URL parameters of the map that shows only this box and its traffic. */
  readonly scope?: Readonly<Record<"namespace" | "workload", string>>;
}

export interface Edge {
  readonly status: Status;
  readonly source: Box;
  readonly target: Box;
  readonly links: readonly MapLink[];
}

export interface TrafficMap {
  /** Sorted by ID. */
  readonly boxes: readonly Box[];
  /** Most urgent first. */
  readonly edges: readonly Edge[];
}

/** More outside servers of one client share a box, as those of an address scan do. */
const MAX_SERVERS = 8;
/** More unused sources of one box share a box, because a port that is open to everyone would join every pair. */
const MAX_UNUSED_SOURCES = 3;
const MAX_LISTED_PORTS = 2;

const OUTSIDE = {
  node: "Nodes",
  api: "API server",
  client: "External clients",
  server: "External servers",
  unknown: "Unknown addresses",
};

/**
 * Returns the map of a namespace's workloads and their peers, or for "" the map of all namespaces.
 *
 * @param workloads Names of the namespace's workloads, which have a box even if they have no link.
 */
export function buildMap(links: readonly MapLink[], workloads: readonly string[], namespace: string): TrafficMap {
  const fanOut = Map.groupBy(links, ({ status, source, target }) => `${status} ${idOf(source)} ${target.kind}`);
  const edges = [...fanOut.values()].flatMap((group) => {
    const isNamed = new Set(group.map(({ target }) => target.name)).size <= MAX_SERVERS;
    return group.map((link) => ({
      status: link.status,
      source: boxOf(link.source, namespace),
      target: boxOf(link.target, namespace, isNamed),
      links: [link],
    }));
  });
  const drawn = bundleUnused(mergeEdges(edges.filter(isDrawn)));
  const served = Map.groupBy(drawn, ({ status, target }) => status === "allowed" && target.id);
  const ends = [...edges, ...drawn].flatMap(({ source, target }) => [source, target]);
  const own = workloads.map((name) => boxOf({ kind: "workload", name, namespace }, namespace));
  const used = new Set(drawn.flatMap(({ source, target }) => [source.id, target.id]));
  const boxes = [...new Map([...own, ...ends].map((box) => [box.id, box])).values()]
    .filter(({ id, kind }) => used.has(id) || kind === "workload" || kind === "namespace")
    .map((box) => (box.kind === "workload" ? { ...box, note: portsText(served.get(box.id) ?? []) } : box));
  return { boxes: boxes.sort((a, b) => compareStrings(a.id, b.id)), edges: drawn };
}

function idOf({ namespace, name }: End): string {
  return namespace ? `${namespace}/${name}` : name;
}

function boxOf(end: End, shown: string, isNamed = false): Box {
  const { kind, name, namespace = "" } = end;
  if (kind === "server" && isNamed) return { id: `server:${name}`, kind: "outside", name, note: "" };
  if (kind !== "workload" && kind !== "namespace") return { id: kind, kind: "outside", name: OUTSIDE[kind], note: "" };
  const scope = { namespace, workload: "" };
  if (kind === "namespace" || (shown === "" && namespace !== ""))
    return { id: `namespace:${namespace}`, kind: "namespace", name: namespace, note: "namespace", scope };
  const id = idOf(end);
  return { id, kind: namespace === shown ? kind : "peer", name, note: namespace, scope: { namespace, workload: id } };
}

/** A loop is drawn for a problem within a namespace, and for replicas that talk to each other. */
function isDrawn({ source, target, status }: Edge): boolean {
  return source.id !== target.id || (status === "allowed" ? source.kind === "workload" : status !== "unused");
}

function bundleUnused(edges: readonly Edge[]): Edge[] {
  const groups = Map.groupBy(edges, ({ status, target }) => `${status}:${target.id}`);
  return mergeEdges(
    [...groups].flatMap(([id, members]) => {
      const source: Box = { id, kind: "outside", name: `${members.length} sources`, note: "" };
      const isBundled = id.startsWith("unused:") && members.length > MAX_UNUSED_SOURCES;
      return isBundled ? members.map((edge) => ({ ...edge, source })) : members;
    }),
  );
}

function mergeEdges(edges: readonly Edge[]): Edge[] {
  return [...Map.groupBy(edges, edgeId).values()]
    .map((members) => ({ ...(members[0] as Edge), links: members.flatMap(({ links }) => links) }))
    .sort((a, b) => byUrgency(a, b) || compareStrings(pairId(a), pairId(b)));
}

/** Identifies the edges from one box to another. The selection uses it, so that it survives a change of verdict. */
export function pairId({ source, target }: Edge): string {
  return `${source.id} ${target.id}`;
}

export function edgeId(edge: Edge): string {
  return `${pairId(edge)} ${edge.status}`;
}

/** Returns the edge's mark and ports, such as `✕ UDP 53`. */
export function edgeLabel(edge: Edge): string {
  return STATUSES[edge.status].mark + portsText([edge]);
}

/** Returns `80, 443` or, so that a running port scan rarely changes the layout, `100+ ports`. */
function portsText(edges: readonly Edge[]): string {
  const ports = [...new Set(edges.flatMap(({ links }) => links.map(({ port }) => port.replace(/^TCP (?=\d)/, ""))))];
  if (ports.includes("all traffic")) return "all traffic";
  if (ports.length >= 10) return `${formatCount(10 ** Math.floor(Math.log10(ports.length)))}+ ports`;
  if (ports.length > MAX_LISTED_PORTS) return `${ports.length} ports`;
  return ports.sort((a, b) => a.localeCompare(b, "en", { numeric: true })).join(", ");
}
