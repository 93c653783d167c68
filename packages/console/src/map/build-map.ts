/** Groups traffic into few enough boxes and edges to read. The result never depends on counts or times. */
import { compareStrings } from "@bulrush/base";
import { formatCount } from "../data/format.ts";
import { byUrgency, type Status, STATUSES } from "../flows/status.ts";
import type { End, Link } from "./links.ts";

/** The part of the cluster that a map shows, with its peers. `workload` is `namespace/name`. "" selects all. */
export type Scope = Readonly<Record<"namespace" | "app" | "workload", string>>;

export interface Box {
  readonly id: string;
  readonly kind: "workload" | "group" | "outside" | "bundle";
  readonly name: string;
  /** The second line of text. */
  readonly note: string;
  /** The map that shows this box in more detail. */
  readonly scope?: Scope;
}

export interface Edge {
  readonly status: Status;
  readonly source: Box;
  readonly target: Box;
  readonly links: readonly Link[];
}

export interface TrafficMap {
  /** Both are sorted by ID. */
  readonly boxes: readonly Box[];
  readonly edges: readonly Edge[];
  /** The boxes that did not fit and are merged into one, most important first. */
  readonly others: readonly Box[];
}

const MAX_BOXES = 24;
const MAX_EDGES = 48;
/** So few boxes are shown even if most pairs of them communicate. */
const FEW_BOXES = 12;
const MAX_DENSE_EDGES = 80;
/** A map that must leave out boxes anyway keeps fewer, because each has edges to the merged box. */
const MAX_KEPT_BOXES = 12;
const MAX_KEPT_EDGES = 22;
/** With more edges, those of a box with many denied or unused sources are bundled. */
const MAX_UNBUNDLED_EDGES = 20;
const MIN_BUNDLE = 3;
const MAX_LISTED_PORTS = 3;

type Detail = "workload" | "app" | "namespace" | "cluster";
/** From fine to coarse: the detail within the scope, in the rest of its namespace, and elsewhere. */
const LEVELS: readonly (readonly [Detail, Detail, Detail])[] = [
  ["workload", "workload", "workload"],
  ["workload", "workload", "namespace"],
  ["workload", "app", "namespace"],
  ["workload", "app", "cluster"],
  ["app", "app", "namespace"],
];

const OUTSIDE = { node: "Nodes", client: "External clients", server: "External servers", unknown: "Unknown addresses" };

/** Returns the most detailed map of the scope that fits. */
export function buildMap(all: readonly Link[], scope: Scope): TrafficMap {
  const links = all.filter(({ source, target }) => isWithin(source, scope) || isWithin(target, scope));
  let edges: Edge[] = [];
  for (const [within, near, far] of levelsOf(scope)) {
    const place = (end: End): Box => {
      if (isWithin(end, scope) && (scope.workload || end.namespace !== undefined)) return boxOf(end, within);
      return boxOf(end, end.namespace === scope.namespace ? near : far);
    };
    edges = mergeEdges(
      links.map((link) => ({
        status: link.status,
        source: place(link.source),
        target: place(link.target),
        links: [link],
      })),
    );
    const map = toMap(edges, []);
    const boxes = map.boxes.filter(({ kind }) => kind !== "bundle");
    const maxEdges = boxes.length <= FEW_BOXES ? MAX_DENSE_EDGES : MAX_EDGES;
    if (boxes.length <= MAX_BOXES && map.edges.length <= maxEdges) return map;
  }
  return keepImportant(edges);
}

function levelsOf({ namespace, app, workload }: Scope): typeof LEVELS {
  if (app || workload) return LEVELS.slice(0, -1);
  return namespace ? LEVELS : [...LEVELS.slice(0, 2), ["namespace", "namespace", "namespace"]];
}

function isWithin(end: End, { namespace, app, workload }: Scope): boolean {
  if (workload) return [end.name, `${end.namespace}/${end.name}`].includes(workload);
  return (!namespace || end.namespace === namespace) && (!app || end.app === app);
}

function boxOf({ kind, name, namespace = "", app }: End, detail: Detail): Box {
  if (kind === "server" && detail === "workload")
    return { id: `server:${name}`, kind: "outside", name, note: "external" };
  if (kind !== "workload" && kind !== "namespace") return { id: kind, kind: "outside", name: OUTSIDE[kind], note: "" };
  if (detail === "cluster") return { id: detail, kind: "group", name: "Other namespaces", note: "" };
  const scope = { namespace, app: "", workload: "" };
  if (kind === "namespace" || detail === "namespace")
    return { id: `namespace:${namespace}`, kind: "group", name: namespace, note: "namespace", scope };
  if (detail === "app" && app)
    return { id: `app:${app}`, kind: "group", name: app, note: "application", scope: { ...scope, app } };
  const workload = namespace ? `${namespace}/${name}` : name;
  return { id: workload, kind, name, note: namespace, scope: { ...scope, workload } };
}

/** Keeps the boxes with denied traffic, then those with the most peers, and merges the others. */
function keepImportant(edges: readonly Edge[]): TrafficMap {
  const weights = { denied: 1e9, staged: 1e6, unanswered: 1000, allowed: 1, unused: 0.001 };
  const scores = new Map<string, number>();
  for (const { source, target, status } of edges)
    for (const { id } of [source, target]) scores.set(id, (scores.get(id) ?? 0) + weights[status]);
  const ranked = boxesOf(edges).sort((a, b) => (scores.get(b.id) ?? 0) - (scores.get(a.id) ?? 0));
  for (let count = Math.max(1, Math.min(MAX_KEPT_BOXES, ranked.length - 2)); ; count--) {
    const kept = new Set(ranked.slice(0, count).map(({ id }) => id));
    const others = ranked.slice(count);
    const rest: Box = { id: "others", kind: "group", name: `${formatCount(others.length)} others`, note: "" };
    const place = (box: Box): Box => (kept.has(box.id) ? box : rest);
    const placed = edges.map((edge) => ({ ...edge, source: place(edge.source), target: place(edge.target) }));
    const map = toMap(mergeEdges(placed), others);
    if (map.edges.length <= MAX_KEPT_EDGES || count === 1) return map;
  }
}

function toMap(all: readonly Edge[], others: readonly Box[]): TrafficMap {
  // A loop is drawn for a problem within a group, and for replicas that talk to each other.
  const drawn = all.filter(
    ({ source, target, status }) =>
      source.id !== target.id || (status === "allowed" ? source.kind === "workload" : status !== "unused"),
  );
  const edges = drawn.length > MAX_UNBUNDLED_EDGES ? bundle(drawn) : drawn;
  return { boxes: boxesOf([...all.filter(({ status }) => status !== "unused"), ...edges]), edges, others };
}

/** A connectivity test, or a port that is open to everyone, would otherwise join every pair of boxes. */
function bundle(edges: readonly Edge[]): Edge[] {
  const groups = Map.groupBy(edges, ({ status, target }) => `${status}:${target.id}`);
  return mergeEdges(
    [...groups].flatMap(([id, members]) => {
      const isExact = members.every(({ source }) => source.kind === "workload");
      const source: Box = { id, kind: "bundle", name: `${members.length}${isExact ? "" : "+"} sources`, note: "" };
      return members.map((edge) =>
        edge.status === "allowed" || members.length < MIN_BUNDLE ? edge : { ...edge, source },
      );
    }),
  );
}

function mergeEdges(edges: readonly Edge[]): Edge[] {
  // A box has room for one loop, which takes the most urgent status.
  const groups = Map.groupBy(edges.toSorted(byUrgency), (edge) =>
    edge.source.id === edge.target.id ? pairId(edge) : edgeId(edge),
  );
  return [...groups]
    .sort(([a], [b]) => compareStrings(a, b))
    .map(([, members]) => ({ ...(members[0] as Edge), links: members.flatMap(({ links }) => links) }));
}

function boxesOf(edges: readonly Edge[]): Box[] {
  const byId = new Map(edges.flatMap(({ source, target }) => [source, target]).map((box) => [box.id, box]));
  return [...byId.values()].sort((a, b) => compareStrings(a.id, b.id));
}

/** Identifies the edges from one box to another. The selection uses it, so that it survives a change of verdict. */
export function pairId({ source, target }: Edge): string {
  return `${source.id} ${target.id}`;
}

export function edgeId(edge: Edge): string {
  return `${pairId(edge)} ${edge.status}`;
}

/** Returns `80, 443`, `✕ UDP 53` or, so that a running port scan rarely changes the layout, `100+ ports`. */
export function edgeLabel({ status, links }: Edge): string {
  const { mark } = STATUSES[status];
  const own = links.filter((link) => link.status === status);
  const ports = [...new Set(own.map(({ port }) => port.replace(/^TCP (?=\d)/, "")))];
  if (ports.includes("all traffic")) return `${mark}all traffic`;
  if (ports.length >= 10) return `${mark}${formatCount(10 ** Math.floor(Math.log10(ports.length)))}+ ports`;
  if (ports.length > MAX_LISTED_PORTS) return `${mark}${ports.length} ports`;
  return mark + ports.sort((a, b) => a.localeCompare(b, "en", { numeric: true })).join(", ");
}
