import { connect } from "node:net";
import { json } from "node:stream/consumers";

/** The `.heapsnapshot` format. `nodes` and `edges` are flat lists of records with the fields that `meta` names. */
interface SnapshotFile {
  readonly snapshot: {
    readonly meta: {
      readonly node_fields: readonly string[];
      readonly node_types: readonly [readonly string[]];
      readonly edge_fields: readonly string[];
      readonly edge_types: readonly [readonly string[]];
    };
  };
  readonly nodes: readonly number[];
  readonly edges: readonly number[];
  readonly strings: readonly string[];
}

/** The name of the nodes that hold the variables of a module or closure. */
const CONTEXT = "system / Context";

/** Returns the environment with which a Node.js process serves its heap snapshots at `socket.0`, `socket.1` and so on. */
export function snapshotEnv(socket: string): Record<string, string> {
  return { NODE_OPTIONS: `--import=${import.meta.resolve("./serve-snapshots.ts")}`, HEAP_SOCKET: socket };
}

/** The objects of one thread that survive a full garbage collection. Nodes are numbered from 0, which is the root. */
export class HeapSnapshot {
  readonly #file: SnapshotFile;
  readonly #ignored: RegExp;
  /** For each node, the node and the offset of the edge that lead to it on a shortest strong path from the root. */
  readonly #holders: Int32Array;
  readonly #edges: Int32Array;

  private constructor(file: SnapshotFile, ignored: RegExp) {
    this.#file = file;
    this.#ignored = ignored;
    const { edges, nodes, snapshot } = file;
    const { edge_fields: edgeFields, edge_types: types, node_fields: fields } = snapshot.meta;
    const count = nodes.length / fields.length;
    const firstEdges = [0];
    for (let i = fields.indexOf("edge_count"); i < nodes.length; i += fields.length)
      firstEdges.push((firstEdges.at(-1) ?? 0) + (nodes[i] ?? 0) * edgeFields.length);
    this.#holders = new Int32Array(count).fill(-1);
    this.#edges = new Int32Array(count);
    const queue = [0];
    for (const node of queue) {
      // This table is weak, but its references are not marked as such.
      if (this.#nameOf(node) === "(Internalized strings)") continue;
      for (let edge = firstEdges[node] ?? 0; edge < (firstEdges[node + 1] ?? 0); edge += edgeFields.length) {
        const to = (edges[edge + 2] ?? 0) / fields.length;
        if (to === 0 || this.#holders[to] !== -1 || types[0][edges[edge] ?? 0] === "weak") continue;
        this.#holders[to] = node;
        this.#edges[to] = edge;
        queue.push(to);
      }
    }
  }

  /**
   * Takes a snapshot from a socket of {@link snapshotEnv}.
   *
   * @param ignored Matches the paths of the nodes that are never reported, such as `... > Map.table > .3 > WeakRef`.
   */
  static async take(socket: string, ignored: RegExp): Promise<HeapSnapshot> {
    return new HeapSnapshot((await json(connect(socket))) as SnapshotFile, ignored);
  }

  /** Describes the `classes` with at least `minimum` more instances than in `before`, and what holds most of those. */
  findGrowth(before: HeapSnapshot, classes: ReadonlySet<string>, minimum: number): string[] {
    const byName = (heap: HeapSnapshot) => Map.groupBy(heap.#nodesOf("object"), (node) => heap.#nameOf(node));
    const earlier = byName(before);
    return [...byName(this)].flatMap(([name, nodes]) => {
      const oldNodes = earlier.get(name) ?? [];
      if (!classes.has(name) || nodes.length - oldNodes.length < minimum) return [];
      const [old, now] = [before.#byHolder(oldNodes), this.#byHolder(nodes)];
      const growth = [...now.values()].flat().length - [...old.values()].flat().length;
      const holders = [...now]
        .map(([holder, { length }]) => ({ holder, count: length - (old.get(holder)?.length ?? 0) }))
        .sort((a, b) => b.count - a.count)
        .slice(0, 3)
        .map(({ holder, count }) => `${count} in ${holder}`);
      return growth < minimum ? [] : `${growth} more of ${name}: ${holders.join("; ")}`;
    });
  }

  /** Describes what keeps the strings that match `pattern` alive: one line, with an example, per holder. */
  findStrings(pattern: RegExp): string[] {
    const found = this.#nodesOf("string").filter((node) => pattern.test(this.#nameOf(node)));
    return [...this.#byHolder(found)].map(
      ([holder, nodes]) => `${nodes.length} like "${this.#nameOf(nodes[0] ?? 0).slice(0, 80)}" in ${holder}`,
    );
  }

  /** Groups the nodes that are not ignored by the last private fields and variables on their paths. */
  #byHolder(nodes: readonly number[]): Map<string, number[]> {
    const groups = Map.groupBy(nodes, (node) => {
      const path = this.#pathTo(node);
      if (this.#ignored.test([...path, this.#nameOf(node)].join(" > "))) return undefined;
      const named = path.filter((step) => step.includes(".#") || step.startsWith(CONTEXT));
      return named.slice(-3).join(" > ").replaceAll(`${CONTEXT}.`, "");
    });
    groups.delete(undefined);
    return groups as Map<string, number[]>;
  }

  /** Returns the references from the root to a node, each as `holder.property`. */
  #pathTo(node: number): string[] {
    const { edges, snapshot, strings } = this.#file;
    const path: string[] = [];
    for (let to = node, from = this.#holders[to] ?? -1; from !== -1; to = from, from = this.#holders[to] ?? -1) {
      const edge = this.#edges[to] ?? 0;
      const type = snapshot.meta.edge_types[0][edges[edge] ?? 0];
      const property = type === "element" || type === "hidden" ? "[]" : strings[edges[edge + 1] ?? 0];
      path.push(`${this.#nameOf(from)}.${property}`);
    }
    return path.reverse();
  }

  #nodesOf(type: string): number[] {
    const { nodes, snapshot } = this.#file;
    const { node_fields: fields, node_types: types } = snapshot.meta;
    const code = types[0].indexOf(type);
    return this.#holders
      .keys()
      .filter((node) => nodes[node * fields.length] === code)
      .toArray();
  }

  #nameOf(node: number): string {
    const { nodes, snapshot, strings } = this.#file;
    return strings[nodes[node * snapshot.meta.node_fields.length + 1] ?? 0] ?? "";
  }
}
