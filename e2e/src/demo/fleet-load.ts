/** Judges and draws what the Typhas report about their clients and their connection limit. */
import { explainLimit, forecastMoves } from "@bulrush/fleet";
import type { BalanceView, ClientView } from "@bulrush/proto/admin";

interface ReadyReplica {
  readonly name: string;
  readonly state: "ready";
  readonly balance: BalanceView;
  readonly clients: readonly ClientView[];
}

export type ReplicaLoad = ReadyReplica | { readonly name: string; readonly state: "starting" | "down" };

/** The longest bar, in characters. Beyond it, a bar does not show the limit, which is 10,000 for a lone replica. */
const MAX_BAR_LENGTH = 40;
const CONNECTIONS_PER_CHARACTER = 2;

function readyReplicas(load: readonly ReplicaLoad[]): ReadyReplica[] {
  return load.filter((replica) => replica.state === "ready");
}

/** Returns the replica of each client that has acknowledged its snapshot, by the client's ID. */
export function placementOf(load: readonly ReplicaLoad[]): Map<string, string> {
  const placement = new Map<string, string>();
  for (const { name, clients } of readyReplicas(load))
    for (const { clientId, appliedSequence } of clients) if (appliedSequence !== null) placement.set(clientId, name);
  return placement;
}

/** Returns the name of the replica that serves a node's agent, or undefined if none does. */
export function replicaOf(load: readonly ReplicaLoad[], node: string): string | undefined {
  return readyReplicas(load).find(({ clients }) => clients.some(({ hostname }) => hostname === node))?.name;
}

/** Returns whether the replicas have counted each other, and serve `clientCount` clients, none of which is moving. */
export function isSettled(load: readonly ReplicaLoad[], clientCount: number): boolean {
  if (load.some(({ state }) => state === "starting")) return false;
  const ready = readyReplicas(load);
  const haveCounted = ready.every(({ balance }) => balance.typhas === ready.length && balance.nodes !== null);
  const connections = ready.flatMap(({ clients }) => clients);
  return haveCounted && connections.length === clientCount && placementOf(load).size === clientCount;
}

/** Returns whether no replica has a reason to move a client. */
export function isEven(load: readonly ReplicaLoad[]): boolean {
  const ready = readyReplicas(load);
  const counts = ready.map(({ clients }) => clients.length);
  return ready.every(({ balance }) => forecastMoves(counts, balance.limit, true) === 0);
}

/**
 * Returns one line for each replica, and one for the formula of the limit. A bar has `#` for the connections and `.`
 * for the room below the limit. It is followed by those of `realNodes` that the replica serves.
 */
export function drawLoad(load: readonly ReplicaLoad[], realNodes: readonly string[]): string[] {
  const bars = load.map((replica) => (replica.state === "ready" ? drawBar(replica) : ""));
  const barWidth = Math.max(...bars.map((bar) => bar.length));
  const lines = load.map((replica, index) => {
    if (replica.state !== "ready") return `${replica.name}  ${replica.state}`;
    const { name, clients, balance } = replica;
    const count = `${String(clients.length).padStart(2)} of ${balance.limit} connections`;
    const nodes = realNodes.filter((node) => clients.some(({ hostname }) => hostname === node));
    const suffix = nodes.length === 0 ? "" : `, including ${nodes.join(" and ")}`;
    return `${name}  ${bars[index]?.padEnd(barWidth)}  ${count}${suffix}`;
  });
  return [...lines, `limit    ${formulaOf(load)}`];
}

function drawBar({ clients, balance }: ReadyReplica): string {
  const used = Math.ceil(clients.length / CONNECTIONS_PER_CHARACTER);
  const allowed = Math.min(MAX_BAR_LENGTH, Math.ceil(balance.limit / CONNECTIONS_PER_CHARACTER));
  return "#".repeat(used).padEnd(allowed, ".");
}

function formulaOf(load: readonly ReplicaLoad[]): string {
  const ready = readyReplicas(load);
  const balance = ready[0]?.balance;
  if (balance === undefined || balance.typhas === null || balance.nodes === null) return "not computed yet";
  const connections = ready.flatMap(({ clients }) => clients).length;
  return explainLimit({ ...balance.settings, typhas: balance.typhas, nodes: balance.nodes, connections });
}
