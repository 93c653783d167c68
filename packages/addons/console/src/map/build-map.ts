/** Turns traffic into boxes and edges. The result never depends on counts or times. */
import { compareStrings } from "@bulrush/base";
import { formatCount } from "../data/format.ts";
import { byUrgency, type TrafficStatus, STATUSES } from "../flows/status.ts";
import type { LinkEnd, MapLink } from "./links.ts";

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
  readonly status: TrafficStatus;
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

/** If a client reaches more external servers than this, as in an address scan, they share one box. */
const MAX_SERVERS = 8;
/** If a box has more unused sources than this, they share one box. Otherwise an open port would connect every pair. */
const MAX_UNUSED_SOURCES = 3;
/** An edge with more ports is labeled with their number instead. */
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
  const edges = edgesOf(links, namespace);
  const merged = mergeEdges(edges.filter(isDrawn));
  const drawn = bundleUnused(merged);

  const ownBoxes = workloads.map((name) => boxOf({ kind: "workload", name, namespace }, namespace));
  const endBoxes = [...edges, ...drawn].flatMap(({ source, target }) => [source, target]);
  const boxById = new Map([...ownBoxes, ...endBoxes].map((box) => [box.id, box]));
  const connectedIds = new Set(drawn.flatMap(({ source, target }) => [source.id, target.id]));
  const allowed = drawn.filter(({ status }) => status === "allowed");
  const allowedByTarget = Map.groupBy(allowed, ({ target }) => target.id);

  const boxes: Box[] = [];
  for (const box of boxById.values()) {
    if (box.kind === "workload") boxes.push({ ...box, note: portsText(allowedByTarget.get(box.id) ?? []) });
    else if (box.kind === "namespace" || connectedIds.has(box.id)) boxes.push(box);
  }
  boxes.sort((a, b) => compareStrings(a.id, b.id));
  return { boxes, edges: drawn };
}

/** Returns one edge for each link. */
function edgesOf(links: readonly MapLink[], namespace: string): Edge[] {
  const fanOut = Map.groupBy(links, ({ status, source, target }) => `${status} ${idOf(source)} ${target.kind}`);
  return [...fanOut.values()].flatMap((group) => {
    const targetNames = new Set(group.map(({ target }) => target.name));
    const hasBoxPerServer = targetNames.size <= MAX_SERVERS;
    return group.map((link) => ({
      status: link.status,
      source: boxOf(link.source, namespace),
      target: boxOf(link.target, namespace, hasBoxPerServer),
      links: [link],
    }));
  });
}

function idOf({ namespace, name }: LinkEnd): string {
  return namespace ? `${namespace}/${name}` : name;
}

function boxOf(end: LinkEnd, mapNamespace: string, hasBoxPerServer = false): Box {
  const { kind, name, namespace = "" } = end;
  if (kind === "server" && hasBoxPerServer) return { id: `server:${name}`, kind: "outside", name, note: "" };
  if (kind !== "workload" && kind !== "namespace") return { id: kind, kind: "outside", name: OUTSIDE[kind], note: "" };
  const scope = { namespace, workload: "" };
  if (kind === "namespace" || (mapNamespace === "" && namespace !== ""))
    return { id: `namespace:${namespace}`, kind: "namespace", name: namespace, note: "namespace", scope };
  const id = idOf(end);
  return {
    id,
    kind: namespace === mapNamespace ? kind : "peer",
    name,
    note: namespace,
    scope: { namespace, workload: id },
  };
}

/** A loop is drawn for a problem within a namespace, and for replicas that talk to each other. */
function isDrawn({ source, target, status }: Edge): boolean {
  if (source.id !== target.id) return true;
  if (status === "allowed") return source.kind === "workload";
  return status !== "unused";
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
  const links = edges.flatMap((edge) => edge.links);
  const labels = links.map(({ port }) => port.replace(/^TCP (?=\d)/, ""));
  const ports = [...new Set(labels)];
  if (ports.includes("all traffic")) return "all traffic";
  if (ports.length >= 10) {
    const powerOfTen = 10 ** Math.floor(Math.log10(ports.length));
    return `${formatCount(powerOfTen)}+ ports`;
  }
  if (ports.length > MAX_LISTED_PORTS) return `${ports.length} ports`;
  return ports.sort((a, b) => a.localeCompare(b, "en", { numeric: true })).join(", ");
}
